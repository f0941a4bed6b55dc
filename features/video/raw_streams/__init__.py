"""Raw streams, such as `.h264` and `.mjpg` files, which have no container and so no timestamps.

- `stated_rate`: the rate in a stream's parameter sets. It needs PyAV, so planning does not import it.
- `readings`: the digest and index of a stream that releases up to 0.14.0 read at 25 fps instead.
- `file_types`: their suffixes and first bytes.
- `advice`: what to tell the owner of a stream that states no rate.
"""
