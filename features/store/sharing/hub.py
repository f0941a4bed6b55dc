"""A store on the Hugging Face Hub, at `hf://datasets/NAME/REPOSITORY`."""

from contextlib import suppress
from json import JSONDecodeError
from pathlib import Path
from typing import Any

from features.errors import StoreError
from features.store.manifest import Manifest, manifest_path, parse_manifest
from features.store.sharing.remote import RemoteStore
from features.store.sharing.retry import (
    call_with_retries,
    open_filesystem,
)
from features.utils.process.environment import has_terminal
from features.utils.text.formatting import format_count

HUB_PREFIX = "hf://"
# Files per commit. The Hub allows 25,000, but smaller commits lose less to an interruption.
MAX_FILES_PER_COMMIT = 1000


class HubStore(RemoteStore):
    """A store in a Hugging Face dataset repository. A missing repository is created as private.

    Uploads are queued until `finish`, or until a commit is full: one commit per file would take seconds each, and the
    Hub limits commits per hour.
    """

    def __init__(self, address: str, create: bool = False) -> None:
        self._pending: dict[str, Path | bytes] = {}
        self._repo = _parse_dataset_url(address)
        super().__init__(address, create)

    @property
    def owner(self) -> str:
        """The user or organisation that owns the repository."""
        return str(self._repo.id).partition("/")[0]

    @property
    def page(self) -> str:
        """The web page of the repository, or of the store's folder in it."""
        page, _, folder = self.web_address("").partition("/resolve/")
        return page if folder == "main/" else f"{page}/tree/{folder}".rstrip("/")

    def web_address(self, name: str) -> str:
        """Return the HTTPS download URL of a file."""
        from huggingface_hub import hf_hub_url

        repo = self._repo
        return str(hf_hub_url(repo.id, name, subfolder=repo.path_in_repo, repo_type=repo.type, revision=repo.revision))

    def put(self, name: str, path: Path) -> None:
        """Queue a local file for the next commit."""
        self._queue_upload(name, path)

    def write(self, name: str, content: bytes) -> None:
        """Queue a small file for the next commit."""
        self._queue_upload(name, content)

    def strict_manifest_names(self) -> list[str]:
        """Include the queued manifests: a copy decides on each manifest by those that it has already added."""
        queued = (Path(name) for name in self._pending)
        return sorted({*super().strict_manifest_names(), *(path.stem for path in queued if path.match("roots/*.json"))})

    def read_manifest(self, name: str) -> Manifest:
        """Read a manifest, also one that is queued. Raises StoreError if it is damaged."""
        queued = self._pending.get(manifest_path(name))
        return (
            parse_manifest(queued, f"{self.path}/{name}") if isinstance(queued, bytes) else super().read_manifest(name)
        )

    def _queue_upload(self, name: str, content: Path | bytes) -> None:
        self._pending[name] = content
        if len(self._pending) >= MAX_FILES_PER_COMMIT:
            self.finish()

    def finish(self) -> None:
        """Upload the queued files as one commit. The Hub client skips unchanged files."""
        if self._pending:
            try:
                call_with_retries(self.path, self._commit_pending)
            except FileNotFoundError as error:
                raise StoreError(f"{self.path} cannot be written; check its name, and run `hf auth login`") from error
        self._pending = {}

    def _commit_pending(self) -> None:
        """Upload the queued files to the Hugging Face repository in one commit."""
        from huggingface_hub import CommitOperationAdd, HfApi
        from huggingface_hub.utils import disable_progress_bars  # type: ignore[attr-defined]

        if not has_terminal():
            disable_progress_bars()
        api = HfApi()
        repo = self._repo
        folder = f"{repo.path_in_repo}/" if repo.path_in_repo else ""
        if not api.repo_exists(repo.id, repo_type=repo.type):
            api.create_repo(repo.id, repo_type=repo.type, private=True)
        files = [CommitOperationAdd(f"{folder}{name}", content) for name, content in self._pending.items()]
        message = f"Add {format_count(len(files), 'feature file')}"
        try:
            api.create_commit(repo.id, files, commit_message=message, repo_type=repo.type, revision=repo.revision)
        except JSONDecodeError:  # the response did not come from the Hub
            raise
        except ValueError as error:
            advice = "fix this, then rerun the command to resume"
            raise StoreError(f"the Hub rejected the upload to {self.path} ({error}); {advice}") from error
        open_filesystem(self.path)[0].invalidate_cache()


def _parse_dataset_url(address: str) -> Any:
    """Parse a Hub URL into repository, revision and folder. Raises StoreError unless it is a dataset's."""
    open_filesystem(address)  # raises PackageMissing if huggingface_hub is not installed
    from huggingface_hub import parse_hf_uri

    with suppress(ValueError):
        repo = parse_hf_uri(address.rstrip("/"))
        if repo.type == "dataset":
            return repo
    raise StoreError(f"{address} is not a Hugging Face dataset; use {HUB_PREFIX}datasets/NAME/REPOSITORY")
