"""Datasets: readers of videos, labels and precomputed features in their official layouts.

Start with `base`, whose `Dataset` declares everything that the pipeline asks of a dataset.

- The user's own videos: `folder`, and `splits`.
- Public datasets: `benchmarks` has one module each, and three base classes.
- Around any dataset: `holdout` takes validation videos out of it, `limit` keeps its first videos, and `config_facts` is
  what it knows of a config.
- Finding videos and the files beside them: `discovery`.
- Labels, masks and lists: `annotations`; `timeline` and `seconds` for labels in seconds.
- Precomputed features: `precomputed` matches files to videos; `clip_formats` reads and writes clip features, and
  `formats` does so for poses, with `people` and `keypoints`.
- Files that are missing, and where they are published: `missing_files`, `sources`.
- What a run says about a dataset: `notes`.
- Caches: `files`, `file_facts`.
"""
