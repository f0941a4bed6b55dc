"""Read features from another project. This needs only NumPy, and zarr or h5py.

    python examples/read_features.py STORE

For each feature of each dataset, prints the arrays of the first video that has it.
"""

import sys

import features
from features.errors import FeaturesError, NotStored
from features.store.artifact import Artifact


def main(store: str) -> None:
    """Print the arrays of each feature."""
    library = features.open(store)
    for dataset in library.datasets():
        for kind in library.kinds(dataset):
            for video in library.videos(dataset):
                try:
                    artifact = library.read(dataset, video, kind)
                except NotStored:  # a video may have failed, or the store may be a partial copy
                    continue
                with artifact:
                    show(f"{dataset}/{video}/{kind}", artifact)
                break


def show(name: str, artifact: Artifact) -> None:
    """Print the arrays of an artifact."""
    for array_name in artifact.names:
        array = artifact[array_name]
        # Slicing reads only the chunks that it needs. Values are in physical units.
        first = array[:5]
        print(f"{name}: {array_name} {array.shape} {first.dtype}, first rows {first.shape}")


if __name__ == "__main__":
    try:
        main(sys.argv[1] if len(sys.argv) > 1 else "store")
    except FeaturesError as error:
        sys.exit(str(error))
