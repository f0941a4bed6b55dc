"""The `clips` feature: one embedding per short clip of a video, from networks such as I3D and CLIP.

Start with `recipe`. Each `backend` has a module, such as `i3d` or `timm`, and those with a network build on
`networks.base`. `presets` reproduce published pipelines, and `table` has the stored arrays.

The packages:

- `networks`: what backends with a network share, and the 3D networks themselves.
- `preprocessing`: from frames to a network's batch.
"""
