"""Models on disk in the layouts of Hugging Face's client: its shared cache (`HF_HOME`), and plain folders.

The cache is read by its documented layout, because importing the client would slow down every plan.
"""

import os
from contextlib import suppress
from pathlib import Path

from features.extract.pretrained.catalog import HUB_CONFIG, HUB_MODELS, HUB_WEIGHTS

SHARD_INDEX = f"{HUB_WEIGHTS}.index.json"
SHARDED = (
    "stores its weights as several safetensors shards, and only a single file can be read; name another model, or "
    'merge the shards with save_pretrained(FOLDER, max_shard_size="100GB") of transformers and name that folder'
)
# A model of `transformers` states its preprocessing in one of these files; one of timm, in its config.json.
PREPROCESSORS = ("preprocessor_config.json", "video_preprocessor_config.json", "processor_config.json")
COMMIT_FILE = ".commit"  # in a folder that was copied from the cache


def cached_model(name: str, revision: str = "") -> Path | None:
    """The complete snapshot of OWNER/NAME in the cache, if there is one.

    Without a `revision`, this is the commit that the catalogue pins, or else `main`.
    """
    repository = _cache_folder() / f"models--{name.replace('/', '--')}"
    pinned = [HUB_MODELS[name].revision] if name in HUB_MODELS else []
    for wanted in [revision] if revision else [*pinned, "main"]:
        commit = next(iter(_words(repository / "refs" / wanted)), wanted)
        with suppress(OSError):
            for snapshot in sorted((repository / "snapshots").iterdir()):
                if snapshot.name.startswith(commit) and is_complete(snapshot):
                    return snapshot
    return None


def is_complete(folder: Path) -> bool:
    """Whether a folder has a model's config, weights and preprocessing. Other programs often cache only some."""
    if not (folder / HUB_CONFIG).is_file() or not any((folder / file).is_file() for file in (HUB_WEIGHTS, SHARD_INDEX)):
        return False
    of_timm = b'"architecture"' in (folder / HUB_CONFIG).read_bytes()
    return of_timm or any((folder / file).is_file() for file in PREPROCESSORS)


def commit_of(folder: Path) -> str:
    """The commit that a model's folder was downloaded from; "" if it is unknown."""
    if folder.parent.name == "snapshots" and folder.parent.parent.name.startswith("models--"):
        return folder.name
    return next(iter(_words(_metadata(folder / HUB_CONFIG)) or _words(folder / COMMIT_FILE)), "")


def published_sha256(path: Path) -> str:
    """The sha256 that the hub stated for a large file when it was downloaded into a plain folder; "" if none."""
    return next((etag for etag in _words(_metadata(path))[1:2] if len(etag) == 64), "")


def _cache_folder() -> Path:
    caches = os.environ.get("XDG_CACHE_HOME") or "~/.cache"
    home = os.environ.get("HF_HOME") or f"{caches}/huggingface"
    folder = os.environ.get("HF_HUB_CACHE") or os.environ.get("HUGGINGFACE_HUB_CACHE") or f"{home}/hub"
    return Path(os.path.expandvars(folder)).expanduser()


def _metadata(path: Path) -> Path:
    """The client's record of a download: commit, ETag and time."""
    return path.parent / ".cache" / "huggingface" / "download" / f"{path.name}.metadata"


def _words(path: Path) -> list[str]:
    with suppress(OSError, UnicodeDecodeError):
        return path.read_text(encoding="utf-8").split()
    return []
