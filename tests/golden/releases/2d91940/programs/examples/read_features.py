"""Reading features from another project: numpy, and zarr or h5py, are all it needs.

    python examples/read_features.py STORE

prints what each feature of every data set holds, of the first video that has it.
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
                except NotStored:  # a video may have failed, and a copy of a store may hold only some
                    continue
                with artifact:
                    show(f"{dataset}/{video}/{kind}", artifact)
                break


def show(name: str, artifact: Artifact) -> None:
    """Print the arrays of an artifact."""
    for each in artifact.names:
        array = artifact[each]
        # Slicing reads only the chunks it needs; numbers come in physical units.
        first = array[:5]
        print(f"{name}: {each} {array.shape} {first.dtype}, first rows {first.shape}")


if __name__ == "__main__":
    try:
        main(sys.argv[1] if len(sys.argv) > 1 else "store")
    except FeaturesError as error:
        sys.exit(str(error))
