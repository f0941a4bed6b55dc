"""From frames to a network's batch. Start with `view`, which describes a network's input.

- Sources of a view: `hub_view`, `resize_entry`, `reference_pixels`; `coverage` says how much of a frame it shows.
- Its application: `clip_indices`, `batches`, `streams`, `transforms`, `packing`.
"""
