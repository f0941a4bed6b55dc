"""Name resolution: each config of each project has its own names, and ambiguous names are rejected."""

import doctest
from dataclasses import replace
from pathlib import Path

import fsspec
import pytest

import features
from features.errors import NotStored, StoreError
from features.store.library import Library
from features.store.lookup import naming
from features.store.lookup.naming import config_name, filter_by_config
from features.store.manifest import Manifest, new_manifest
from features.store.runs.identity import parse_name
from features.store.store import Store
from tests.store.engine.mocks import Smooth, key_of, put

VIDEO = ("lobby", "test/1", "flow")


def make_manifest(
    folder: Path, config: str | None, flow: str, dataset: str = "lobby", source: str = "clip"
) -> Manifest:
    """Return the manifest of a config in the project `folder`, with the flow of one video."""
    video = key_of(source)
    return new_manifest(folder, {dataset: {"test/1": video}}, {dataset: {"flow": {video: flow}}}, {}, config)


def write(store: Store, *manifests: Manifest) -> None:
    for each in manifests:
        store.write_manifest(each.name, each)


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A project folder, which is also the current directory."""
    folder = tmp_path / "mine"
    (folder / "notebooks").mkdir(parents=True)
    monkeypatch.chdir(folder)
    return folder


@pytest.fixture
def store(tmp_path: Path) -> Store:
    """A store with flow from 12 iterations (key 1) and from 20 (key 2)."""
    store = Store(tmp_path / "store", create=True)
    put(store, key_of(1))
    put(store, key_of(2), recipe=Smooth(iterations=20))
    return store


def test_naming_doctests() -> None:
    assert doctest.testmod(naming).failed == 0


def test_each_config_keeps_its_own_names(project: Path, store: Store) -> None:
    write(store, make_manifest(project, "a.yaml", key_of(1)), make_manifest(project, "config/b.yaml", key_of(2)))
    with pytest.raises(StoreError, match=r"lobby/test/1/flow differs between the configs config/b.yaml, a"):
        features.open(store.path).read(*VIDEO)
    assert features.open(store.path, config="a.yaml").key(*VIDEO) == key_of(1)
    assert features.open(store.path, config=project / "config" / "b.yaml").key(*VIDEO) == key_of(2)
    with pytest.raises(
        StoreError, match=r"no manifest for the config 'c.yaml'; run it first; available: config/b.yaml, a"
    ):
        features.open(store.path, config="c.yaml").datasets()


@pytest.mark.parametrize(("key", "hint"), [("windw", " (did you mean 'window'?)"), ("window", ""), ("levels", "")])
def test_a_misspelt_key_of_a_trial_gets_a_suggestion(tmp_path: Path, key: str, hint: str) -> None:
    trial = make_manifest(tmp_path, "a.yaml features.flow.window=9", key_of(1))
    with pytest.raises(StoreError) as raised:
        filter_by_config([trial], parse_name(f"a.yaml features.flow.{key}=7"))
    assert f"=7'{hint}; run it first" in str(raised.value)


def test_the_first_store_with_a_run_of_a_config_gives_its_names(project, store, tmp_path):
    later = Store(tmp_path / "later", create=True)
    write(store, make_manifest(project, "a.yaml", key_of(1)))
    write(later, make_manifest(project, "a.yaml", key_of(2)))
    assert features.open([store.path, later.path], config="a.yaml").key(*VIDEO) == key_of(1)
    assert features.open([later.path, store.path], config="a.yaml").key(*VIDEO) == key_of(2)


def test_config_with_command_line_overrides_is_a_separate_config(project: Path, store: Store) -> None:
    changed = config_name([project / "a.yaml"], {"features": {"boxes": {"join": [3, "15"]}}, "device": "cpu"})
    assert changed == "a.yaml features={boxes: {join: [3, 15]}}"
    write(store, make_manifest(project, changed, key_of(2)))
    with pytest.raises(StoreError, match="only as a trial"):
        features.open(store.path, config="a.yaml").key(*VIDEO)
    write(store, make_manifest(project, "a.yaml", key_of(1)))
    assert features.open(store.path, config="a.yaml").key(*VIDEO) == key_of(1)
    assert features.open(store.path, config=changed).key(*VIDEO) == key_of(2)


@pytest.mark.parametrize("recipe", ["smooth", {"iterations": 20}, {"size": (512, 384), "iterations": 20}])
def test_variants_are_listed_and_read_by_their_recipe(project: Path, store: Store, recipe: str | dict) -> None:
    write(store, make_manifest(project, "a.yaml", key_of(1)), make_manifest(project, "b.yaml", key_of(2)))
    library = features.open(store.path)
    iterations = {variant.configs: variant.recipe["parameters"]["iterations"] for variant in library.variants(*VIDEO)}
    assert iterations == {("a.yaml",): 12, ("b.yaml",): 20}
    if recipe == "smooth":
        with pytest.raises(NotStored, match="2 variants of lobby/test/1/flow match 'smooth'; available: "):
            library.read(*VIDEO, recipe=recipe)
    else:
        with library.read(*VIDEO, recipe=recipe) as flow:
            assert flow.key == key_of(2)
    with pytest.raises(NotStored, match="0 variants"):
        library.read(*VIDEO, recipe={"iterations": 13})
    with pytest.raises(NotStored, match=r"no video 'test/2' in lobby .did you mean 'test/1'"):
        library.read("lobby", "test/2", "flow", recipe=recipe)


def test_a_project_sees_its_own_names_until_it_asks_for_others(
    project: Path, store: Store, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    theirs = tmp_path / "theirs"
    write(
        store, make_manifest(theirs, "a.yaml", key_of(2)), make_manifest(theirs, "a.yaml", key_of(2), "yard", "other")
    )
    assert features.open(store.path).datasets() == ["lobby", "yard"], "a folder that is no project sees all"
    write(store, make_manifest(project, "a.yaml", key_of(1)))
    for folder in (project, project / "notebooks"):
        monkeypatch.chdir(folder)
        assert features.open(store.path).datasets() == ["lobby"]
        assert features.open(store.path).key(*VIDEO) == key_of(1)
        assert features.open(store.path, project=theirs).key(*VIDEO) == key_of(2)
    with pytest.raises(NotStored, match=r"no dataset 'yard'.*to include other projects, pass .*project='all'"):
        features.open(store.path).read("yard", "test/1", "flow")
    with pytest.raises(StoreError, match=f"between the projects {project}, {theirs}; choose one with --project"):
        features.open(store.path, project="all").read(*VIDEO)


def test_an_ambiguous_name_keeps_its_choices_and_advice_in_a_large_lab(store: Store, tmp_path: Path) -> None:
    folders = [tmp_path / name / "projects" / ("video-anomaly-detection-" * 3) for name in ("ann", "bob", "cy")]
    put(store, key_of(3), recipe=Smooth(iterations=30))
    write(store, *(make_manifest(folder, "a.yaml", key_of(number)) for number, folder in enumerate(folders, 1)))
    with pytest.raises(StoreError, match="; choose one with --project ") as raised:
        features.open(store.path, project="all").read(*VIDEO)
    for folder, iterations in zip(folders, (12, 20, 30), strict=True):
        assert f"{folder} has {{'iterations': {iterations}}}" in str(raised.value)


def test_two_cameras_of_one_name_are_never_mixed(store: Store, tmp_path: Path) -> None:
    """This holds even if only one project has the video, because the user may have meant the other."""
    one = make_manifest(tmp_path / "one", None, key_of(1), "folder", "camera 1")
    source = key_of("camera 2")
    other = new_manifest(
        tmp_path / "two", {"folder": {"test/2": source}}, {"folder": {"flow": {source: key_of(2)}}}, {}
    )
    write(store, one, other)
    for ask in (lambda: features.open(store.path).read("folder", "test/1", "flow"),
                lambda: features.open(store.path).videos("folder")):  # fmt: skip
        with pytest.raises(StoreError, match="the dataset 'folder' differs between the projects"):
            ask()


def test_project_wide_manifest_is_used_until_a_config_names_the_dataset(project: Path, store: Store) -> None:
    lobby, yard = make_manifest(project, None, key_of(1)), make_manifest(project, None, key_of(1), "yard")
    former = replace(
        lobby,
        datasets={**lobby.datasets, **yard.datasets},
        features={**lobby.features, **yard.features},
        named={"model": dict.fromkeys(("lobby/x", "yard/x", "lobby2/x"), key_of(3))},
    )
    write(store, former)
    assert former.name == former.project
    assert features.open(store.path, config="a.yaml").key(*VIDEO) == key_of(1)
    write(store, make_manifest(project, "a.yaml", key_of(2)))
    library = features.open(store.path)
    assert (library.key(*VIDEO), library.key("yard", "test/1", "flow")) == (key_of(2), key_of(1))
    assert library.names("model") == ["lobby2/x", "yard/x"]
    kept = set().union(*(each.keys() for each in store.manifests()))
    assert kept == {("flow", key_of(1)), ("flow", key_of(2)), ("model", key_of(3))}


def test_broken_manifest_of_another_project_is_ignored(project: Path, store: Store) -> None:
    write(store, make_manifest(project, "a.yaml", key_of(1)))
    (store.path / "roots" / "0123456789abcdef.json").write_text("{")
    for scope in (None, "all"):
        assert features.open(store.path, project=scope).key(*VIDEO) == key_of(1)


def test_a_remote_store_follows_the_same_rule(project: Path, store: Store, tmp_path: Path) -> None:
    theirs = tmp_path / "theirs"
    write(store, make_manifest(project, "a.yaml", key_of(1)), make_manifest(theirs, "a.yaml", key_of(2)))
    url = f"memory://{tmp_path.name}-names"
    for path in store.path.rglob("*"):
        if path.is_file():
            fsspec.filesystem("memory").pipe(f"{url}/{path.relative_to(store.path)}", path.read_bytes())
    assert Library(url).key(*VIDEO) == key_of(1)
    assert Library(url, project=theirs).key(*VIDEO) == key_of(2)
    with pytest.raises(StoreError, match="between the projects"):
        Library(url, project="all").key(*VIDEO)
