"""What a program reads: a model's features, lists and labels, as files.

- `layout_export` writes a trainer's layout, `unlabelled_layouts` one without the test labels, and `unlabelled_export`
  a script's inputs, with `validation_files`. `run_library` gives them exactly the run's features.
- `shared_files` exports those features once, and `links` makes them appear in each training's folder. `export_sizes`
  estimates their disk space.
- `frame_folders` does all that for the layout `frames`, which is no trainer's.
"""
