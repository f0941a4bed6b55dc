"""Local copies of Hugging Face models, in the shared cache (`HF_HOME`) or in plain directories.

The cache is read directly, following its documented layout, because importing the client would slow down planning.
"""

import os
from contextlib import suppress
from pathlib import Path

from features.extract.pretrained.catalog import HUB_CONFIG, HUB_MODELS, HUB_WEIGHTS
from features.store.digest import file_digest

SHARD_INDEX = f"{HUB_WEIGHTS}.index.json"
SHARDED_MESSAGE = (
    "has several safetensors shards, but built-in backends read a single file; use it in your own function, or "
    'merge the shards with save_pretrained(FOLDER, max_shard_size="100GB") in transformers and use that folder'
)
# `transformers` models define their preprocessing in one of these files; timm models use config.json.
PREPROCESSORS = ("preprocessor_config.json", "video_preprocessor_config.json", "processor_config.json")
_TOKENIZERS = ("tokenizer.json", "tokenizer_config.json", "vocab.json", "vocab.txt")
COMMIT_FILE = ".commit"  # in a folder that was copied from the cache


def find_cached_model(name: str, revision: str = "") -> Path | None:
    """Return the complete cached snapshot of OWNER/NAME, or None.

    `revision` defaults to the commit pinned in the catalog, or else `main`.
    """
    repository = repository_folder(name)
    pinned = [HUB_MODELS[name].revision] if name in HUB_MODELS else []
    for wanted in [revision] if revision else [*pinned, "main"]:
        commit = next(iter(read_words(repository / "refs" / wanted)), wanted)
        with suppress(OSError):
            for snapshot in sorted((repository / "snapshots").iterdir()):
                if snapshot.name.startswith(commit) and is_complete(snapshot):
                    return snapshot
    return None


def is_complete(folder: Path) -> bool:
    """Return whether a folder has a model's config, weights and preprocessor. Other tools often cache only some."""
    if not (folder / HUB_CONFIG).is_file() or not any((folder / file).is_file() for file in (HUB_WEIGHTS, SHARD_INDEX)):
        return False
    config = (folder / HUB_CONFIG).read_bytes()
    is_timm = b'"architecture"' in config
    takes_images = b'"vision_config"' in config or b'"image_size"' in config
    preprocessors = PREPROCESSORS if takes_images else (*PREPROCESSORS, *_TOKENIZERS)
    return is_timm or any((folder / file).is_file() for file in preprocessors)


def read_commit(folder: Path) -> str:
    """Return the commit that a model folder was downloaded from; "" if it is unknown."""
    if folder.parent.name == "snapshots" and folder.parent.parent.name.startswith("models--"):
        return folder.name
    return next(iter(read_words(metadata_path(folder / HUB_CONFIG)) or read_words(folder / COMMIT_FILE)), "")


def read_file_commit(path: Path) -> str:
    """Return the commit from which one file was downloaded to a plain folder; "" if it is unknown."""
    return next(iter(read_words(metadata_path(path))), "")


def published_sha256(path: Path) -> str:
    """Return the sha256 that the Hub reported when a large file was downloaded to a plain folder, or ""."""
    return next((etag for etag in read_words(metadata_path(path))[1:2] if len(etag) == 64), "")


def is_as_downloaded(path: Path) -> bool:
    """Return whether the client wrote a file to a plain folder, and nobody has changed it since."""
    if sha256 := published_sha256(path):
        return file_digest(path) == sha256
    with suppress(IndexError, ValueError):
        return path.stat().st_mtime <= float(read_words(metadata_path(path))[2])
    return False


def repository_folder(name: str) -> Path:
    """Return where the cache keeps the model `owner/name`, whether or not it has been downloaded."""
    return _cache_folder() / f"models--{name.replace('/', '--')}"


def _cache_folder() -> Path:
    """Return the Hugging Face hub cache folder, honouring its environment variables."""
    caches = os.environ.get("XDG_CACHE_HOME") or "~/.cache"
    home = os.environ.get("HF_HOME") or f"{caches}/huggingface"
    folder = os.environ.get("HF_HUB_CACHE") or os.environ.get("HUGGINGFACE_HUB_CACHE") or f"{home}/hub"
    return Path(os.path.expanduser(os.path.expandvars(folder)))  # noqa: PTH111 - Path's method raises without a home


def metadata_path(path: Path) -> Path:
    """Return the path of the client's download record, which holds the commit, ETag and time."""
    return path.parent / ".cache" / "huggingface" / "download" / f"{path.name}.metadata"


def read_words(path: Path) -> list[str]:
    """Split a small text file of the cache, such as a branch's commit, at white space; [] if it is unreadable."""
    with suppress(OSError, UnicodeDecodeError):
        return path.read_text(encoding="utf-8").split()
    return []
