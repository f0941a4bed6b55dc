"""The networks of the `clips` backends.

`base` has the recipe and the extractor that they share. `inception` and `resnet3d` with `resnet3d_weights` are
3D networks. `references` verifies a weights file, and `warnings` marks their warnings.
"""
