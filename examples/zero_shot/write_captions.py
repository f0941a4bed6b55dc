"""Write the captions that caption.yaml has stored as {start frame: caption}, in one JSON file per video.

python examples/zero_shot/write_captions.py work/videos-caption/config.yaml captions
"""

import argparse
import json
from pathlib import Path

import numpy as np

import features


def texts(clips: features.Artifact) -> list[str]:
    """Decode the caption of each clip."""
    return [row.astype(np.uint8).tobytes().rstrip(b"\0").decode() for row in clips["features"][:, 0]]


def write_captions(clips: features.Artifact, file: Path) -> None:
    """Write the captions of one video."""
    captions = dict(zip(clips["start"][:].tolist(), texts(clips), strict=True))
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(json.dumps(captions, ensure_ascii=False, indent=1), encoding="utf-8")


def main() -> None:
    """Write the captions of every video of a run."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("config", help="config file of the run")
    parser.add_argument("out", type=Path, help="folder for the JSON files")
    parser.add_argument("--store", default="store", help="the run's store (default: store)")
    args = parser.parse_args()
    store = features.open(args.store, config=args.config)
    for dataset in store.datasets():
        for video in store.videos(dataset):
            file = args.out / f"{video}.json"
            if not file.resolve().is_relative_to(args.out.resolve()):
                parser.error(f"the store names a video {video!r}, which is outside {args.out}")
            with store.read(dataset, video, "clips") as clips:
                write_captions(clips, file)
            print(file)


if __name__ == "__main__":
    main()
