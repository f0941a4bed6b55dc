"""The digest by which a file of precomputed poses enters keys.

A joint at (0, 0) is missing, but poses stored up to 0.9.0 give it its score. So a file with such joints has a derived
digest, and those poses are not reused. Raising the recipe's version would retrain every model on every benchmark.
"""

from pathlib import Path

from features.datasets.base import Video, files_of
from features.errors import FeaturesError, Transient
from features.store.digest import digest
from features.video.scan import ScanCache

POSES_ROLE = "poses"
_CORRECTION = "joints at the origin are missing"


def pose_input_digest(scans: ScanCache, video: Video, files_digest: str) -> str:
    """Return the key input for a video's poses, given the digest of its pose files. Each content is parsed once.

    Raises Transient if the file cannot be read at the moment.
    """
    if paths := files_of(video.files, POSES_ROLE):
        return _checked_digest(scans, paths[0], files_digest)

    # Without a file in that role, the recording itself is imported.
    content = scans.digest(video.path) if video.recording else ""
    checked = _checked_digest(scans, video.path, content)
    return files_digest if checked == content else checked


def _checked_digest(scans: ScanCache, path: Path, content: str) -> str:
    def check() -> str:
        return digest(_CORRECTION, content) if _may_have_scored_origins(path) else content

    return scans.derived_digest(path, content, _CORRECTION, check) if content else ""


def _may_have_scored_origins(path: Path) -> bool:
    from features.datasets.formats import detect  # lazy: most plans find the answer in the scan cache
    from features.extract.poses.origin import find_scored_origins

    try:
        return bool(find_scored_origins(detect(path).read(path)).any())
    except Transient:
        raise
    except FeaturesError:  # the import may still read it, with its option `format` or the names of the frames
        return True
