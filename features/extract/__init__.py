"""Feature extraction: one package per feature, one module per backend.

Start with `feature`, which has the base classes: a recipe declares a feature, and an extractor computes it.
`flow` is a typical package, with a `recipe`, the `backend` interface, and a module for each backend.

- Images and motion: `frames`, `flow`, `motion`, `cells`.
- Objects and people: `boxes`, `poses`, `tracks`, `person_labels`, and `cubes`, `objects` and `things` from their crops.
- Embeddings of frames and clips: `clips`, `maps`, `patches`.
- For all recipes: `parameters` parses a config entry, `_costs` and `_row_sizes` estimate time and size.
- For all extractors: `_video_input` gives the frames, and `checked_writer` checks values; `cuts` and `join` divide a
  long video into segments.
- Networks: `pretrained` finds weights, `adapters` load other libraries' models, and `runtime` runs them on a device.
  `_prefetch` and `_planes` prepare their input.
- The user's own function as a backend: `_user_code`, `_user_function`.
- Reading features for training: `rows`, `_model_videos`, `_chunk_cache`, `_array_cache`.
"""
