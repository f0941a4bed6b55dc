"""The networks of the `clips` backends.

`base` has the recipe and the extractor that they share. `inception`, `resnet3d` with `resnet3d_weights`, and
`r2plus1d_network` are 3D networks. `references` verifies a weights file, and `warnings` marks their warnings.
"""
