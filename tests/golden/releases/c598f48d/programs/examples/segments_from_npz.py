"""Build a dataset folder of 32-segment features from `.npz` archives with one array per video.

    python examples/segments_from_npz.py shanghaitech-weak ARCHIVES ShanghaiTech-I3D
    python examples/segments_from_npz.py ucf_crime ARCHIVES ANNOTATION UCF-C3D

`shanghaitech-weak` reads `features_32seg_train.npz`, `features_32seg_test.npz`, `test_frame_mask.npz` and
`weak_split.json` from ARCHIVES. It writes `clips/01_0014.npy`, ..., `test_frame_mask/01_0014.npy`, ... and
`weak_split.json`. Use the result with `dataset=shanghaitech-weak root=ShanghaiTech-I3D`.

`ucf_crime` takes the training videos listed in `split.json` from `extraction_a_*.npz` and the test videos from
`extraction_b_*.npz`, and appends `_x264` to names that lack it. It copies `Anomaly_Train.txt` and
`test_annotation.json` from ANNOTATION. Use the result with `dataset=ucf_crime root=UCF-C3D`.

Feature arrays have shape (32, channels). They are float16 in the archives and float32 in the output.
"""

import json
import shutil
import sys
from collections.abc import Callable, Collection
from pathlib import Path

import numpy as np

UCF_ENDING = "_x264"


def shanghaitech_weak(archives: Path, tree: Path) -> int:
    """Write the features, masks and split of ShanghaiTech's weakly supervised split. Return the video count."""
    shutil.copyfile(archives / "weak_split.json", _make_folder(tree) / "weak_split.json")
    write_arrays(archives / "test_frame_mask.npz", tree / "test_frame_mask", "uint8")
    splits = ("features_32seg_train.npz", "features_32seg_test.npz")
    return sum(write_arrays(archives / name, tree / "clips", "float32") for name in splits)


def ucf_crime(archives: Path, annotation: Path, tree: Path) -> int:
    """Write the features and lists of UCF-Crime. Return the video count."""
    for name in ("Anomaly_Train.txt", "test_annotation.json"):
        shutil.copyfile(annotation / name, _make_folder(tree) / name)
    split = json.loads((archives / "split.json").read_text(encoding="utf-8"))
    training = {video["name"] for video in split["train"]}
    (first,), (second,) = archives.glob("extraction_a_*.npz"), archives.glob("extraction_b_*.npz")
    written = write_arrays(first, tree / "clips", "float32", only=training, named=_official_name)
    return written + write_arrays(second, tree / "clips", "float32", named=_official_name)


def write_arrays(
    archive: Path,
    folder: Path,
    dtype: str,
    only: Collection[str] | None = None,
    named: Callable[[str], str] = str,
) -> int:
    """Write an archive's arrays, or those in `only`, as `.npy` files. Return their number."""
    _make_folder(folder)
    with np.load(archive, allow_pickle=False) as file:
        names = [name for name in file.files if only is None or name in only]
        for name in names:
            np.save(folder / f"{named(name)}.npy", file[name].astype(dtype))
    return len(names)


def _official_name(name: str) -> str:
    return name if name.endswith(UCF_ENDING) else name + UCF_ENDING


def _make_folder(path: Path) -> Path:
    path.mkdir(parents=True, exist_ok=True)
    return path


MAKERS: dict[str, Callable[..., int]] = {"shanghaitech-weak": shanghaitech_weak, "ucf_crime": ucf_crime}

if __name__ == "__main__":
    if len(sys.argv) < 4 or sys.argv[1] not in MAKERS:
        sys.exit(f"{__doc__}\npass one of {', '.join(MAKERS)}, followed by its folders")
    count = MAKERS[sys.argv[1]](*map(Path, sys.argv[2:]))
    print(f"{count} videos written to {sys.argv[-1]}")
