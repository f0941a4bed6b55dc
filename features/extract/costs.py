"""Constants that several recipes use to estimate their time, in CPU seconds on one server core."""

from features.recipe import Recipe

# Per megabyte of weights and per image. Networks of unknown size count as the default size.
DETECTION_SECONDS, POSE_SECONDS, DEFAULT_MEGABYTES = 0.009, 0.001, 30.0
TABLE_SECONDS = 0.002  # per frame, for features that only read tables
CLIP_SECONDS = 0.6  # one crop of 16 frames of 224 x 224
PATCHES_SECONDS = 0.2  # the one image per second of `patches`
LOWER_FRAME_RATE = "a lower frame rate, such as frames: {fps: 5}"  # the cheaper choice of any feature that decodes


def weights_megabytes(backend: Recipe) -> float:
    """Return the size of a backend's weights file. Before its download, that is the catalog's, or a typical one."""
    from features.extract.pretrained.catalog import find_catalog_entry  # needs PyYAML, which readers of a store lack

    weights = backend._weights_file
    if weights is None:
        return DEFAULT_MEGABYTES
    if weights.path and weights.path.is_file():
        return weights.path.stat().st_size / 1e6
    entry = find_catalog_entry(weights.name)
    return entry.size_bytes / 1e6 if entry and entry.size_bytes else DEFAULT_MEGABYTES
