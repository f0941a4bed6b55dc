"""Feature extraction: one package per feature, one module per backend.

Start with `feature`, which has the base classes: a recipe declares a feature, and an extractor computes it.
`flow` is a typical package, with a `recipe`, the `backend` interface, and a module for each backend.

- Images and motion: `frames`, `flow`, `motion`, `cells`.
- Objects and people: `boxes`, `poses`, `tracks`, `person_labels`, and `cubes`, `objects` and `things` from their crops.
- Embeddings of frames and clips: `clips`, `maps`, `patches`.
- For all recipes: `parameters` parses a config entry, `costs` and `row_sizes` estimate time and size.
- For all extractors: `video_input` gives the frames, and `checked_writer` checks values; `cuts` and `join` divide a
  long video into segments.
- Networks: `pretrained` finds weights, `adapters` load other libraries' models, and `runtime` runs them on a device.
  `prefetch` and `planes` prepare their input.
- The user's own function as a backend: `user_code`, `user_function`.
- Reading features for training: `rows`, `model_videos`, `chunk_cache`, `array_cache`.
"""
