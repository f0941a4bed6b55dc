"""From a name to a key.

`selected_manifests` chooses the runs by project and config, with `naming`, `held_pins` and `manifest_cache`.
`catalogue` looks names up in them. It is the base of `Library`, and all that planning uses.

- A dataset's videos: `listings`, `dataset_listings`, `video_metadata`; `selection` picks some by name.
- A feature's options: `variants`, `omitted_defaults`, `stored_precision`, `recorded_weights`.
"""
