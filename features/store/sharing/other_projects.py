"""What a copy leaves out because it takes only the current project's runs."""

from collections.abc import Iterable, Sequence

from features.errors import StoreError
from features.store.library import Library
from features.store.lookup.naming import ALL_PROJECTS, is_file_of
from features.store.manifest import Manifest
from features.store.runs.identity import RunName
from features.store.sharing.copying import ArtifactId, existing, select_artifacts
from features.store.store import Store


def require_selected_config(library: Library) -> None:
    """Raise StoreError if the selected config has not run, and name the other projects in which it has."""
    library.selection.load_manifests()
    try:
        library.datasets()
    except StoreError as error:
        of_project = Library(library.store, library.selection.project or ALL_PROJECTS)
        config = library.selection.config or RunName("")
        if hint := of_project.selection.project_hint(lambda run: is_file_of(config.file, run.config, run)):
            raise StoreError(
                f"this project has no run of {str(library.selection.config)!r} in {library.store}{hint}"
            ) from error
        raise


def projects_with_more(library: Library, names: Sequence[str], target: Store) -> list[str]:
    """Return the folders of the other projects that have stored artifacts of these names, which the target lacks."""
    everyone = Library(library.store, ALL_PROJECTS)
    selected: dict[str, set[ArtifactId]] = {}
    own: set[ArtifactId] = set()
    for run in everyone.roots:
        of_project = own if run.project == library.selection.project else selected.setdefault(run.path, set())
        of_project.update(_named_artifacts(run, names))

    left_out = set().union(*selected.values()) - own
    left_out -= existing(target, left_out)
    left_out &= existing(library.store, left_out)
    return [project for project, artifacts in selected.items() if artifacts & left_out]


def _named_artifacts(run: Manifest, names: Sequence[str]) -> Iterable[ArtifactId]:
    return (artifact for name in names for artifact in select_artifacts(run, name))
