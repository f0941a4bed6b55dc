"""The `clips` feature: one embedding per short clip of a video, from networks such as I3D and CLIP.

Start with `recipe`. Each `backend` has a module, such as `i3d` or `timm`, and those with a network build on
`networks.base`. A `preprocessing.view` describes a network's input, `presets` reproduce published pipelines, and
`table` has the stored arrays.

The packages:

- `networks`: the 3D networks that the backends load.
- `preprocessing`: from frames to a network's batch, as a view prescribes.
"""
