"""Published files that several benchmarks use."""

from features.datasets.sources import DataSource

SHANGHAITECH_ARCHIVE = DataSource(
    "shanghaitech.tar.gz",
    "https://svip-lab.github.io/dataset/campus_dataset.html",
    ("videos", "labels"),
    folder="shanghaitech",
    size=7_000_000_000,
    terms="reportedly BSD-2-Clause",
    note="use a browser; if it comes in parts, join them with cat",
)


# The link is in STG-NF's README. The digest is from a third party's record of a download.
STGNF_POSES = DataSource(
    "stgnf-data.zip",
    "https://drive.google.com/file/d/1o9h3Kh6zovW4FIHpNBGnYIRSbGCu-qPt",
    ("poses", "labels"),
    folder="data",
    size=1_333_217_246,
    sha256="b4ecd5b7b7d79ecd09b45a56295b8dd70914154ce7b1f1fb211bef2d5be0bb02",
    terms="its repository is CC BY-NC 4.0",
    note="STG-NF's poses, with a third party's copy of the labels; save it under this name",
)


def github_file(repository: str, commit: str, path: str) -> str:
    """Return the URL of a file's content at one commit of the repository `owner/name`."""
    return f"https://raw.githubusercontent.com/{repository}/{commit}/{path}"
