"""The `folder` dataset: the user's own videos. Start with `dataset`.

- Its videos: `files`, `duplicates`, `split`; `video_names` resolves the names in the user's tables.
- Their labels: `frame_labels` matches files to videos, with `intervals_file` and `label_archives`.
- Tables of ranges, which `annotations.range_table` reads: `range_labels`, `split_tables`, `misplaced_tables`.
- `image_numbers` rejects a range that may count the names of images instead of their positions.
- Its `options`, and the `notes` that a run prints.
"""
