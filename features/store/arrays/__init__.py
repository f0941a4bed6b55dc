"""An artifact's arrays and tables.

`specs` declares them, and `invariants` checks their values. `lazy` and `table` read them; `excerpt` limits that to a
range of frames, and `unpacked` caches them as `.npy` files.
"""
