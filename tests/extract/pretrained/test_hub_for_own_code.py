"""Hub models in the layouts of large language models, and commits in a config."""

import json
import os
import shutil
from pathlib import Path

import pytest
from huggingface_hub import snapshot_download

from features.config.trained.loading import relocate_weights
from features.errors import ConfigError, MissingWeights, WeightsError
from features.extract.adapters.huggingface import require_task, resolve_hub_model
from features.extract.adapters.timm_models import find_timm_model
from features.extract.clips.function import FunctionRecipe
from features.extract.pretrained.hub_downloads import download_from_hub
from features.extract.pretrained.missing import download_all, missing_weights, offline_instructions
from features.extract.pretrained.weights import allow_missing_weights, find_weights
from features.pipeline.commands import launcher, weights_prompt
from features.recipe import Context
from tests.support.commands import commands
from tests.support.in_process import in_this_process
from tests.support.lab import write_video
from tests.support.model_hub import running_model_hub

OLD, NEW = "a" * 40, "b" * 40
WEIGHTS = Path("weights")
INDEX = "model.safetensors.index.json"
SHARDS = ("model-00001-of-00002.safetensors", "model.safetensors-00002-of-00002.safetensors")
CONFIGS = {"config.json": b'{"vision_config": {}}', "preprocessor_config.json": b"{}", "tokenizer.json": b"{}"}
UNWANTED = dict.fromkeys(["modeling.py", "pytorch_model.bin", "consolidated.safetensors"], b"unwanted")


def index_of(*names):
    return {INDEX: json.dumps({"weight_map": dict(enumerate(names))}).encode()}


SINGLE = CONFIGS | {"model.safetensors": b"old", "chat_template.jinja": b"{{ messages }}"}
SHARDED = CONFIGS | index_of(*SHARDS) | {name: name.encode() for name in SHARDS}
TEXT_ONLY = {"config.json": b"{}", "tokenizer_config.json": b"{}", "model.safetensors": b"text"}
HISTORY = {OLD: SINGLE, NEW: SINGLE | {"model.safetensors": b"new"}}


@pytest.fixture
def hub(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HF_HUB_CACHE", str(tmp_path / "cache"))
    Path("idea.py").write_text("def embed(clips, weights):\n    return clips.mean((1, 2, 3))\n")
    with running_model_hub() as hub:
        hub.commits["lab/net"] = HISTORY
        yield hub


def own(name="lab/net"):
    """Resolve the weights of an own function."""
    recipe = FunctionRecipe.for_reference(f"{Path('idea.py').absolute()}:embed")
    return recipe.configured({"weights": f"hf-hub:{name}"}, Context("folder", (WEIGHTS.absolute(),), {})).weights


def built_in(name):
    return resolve_hub_model("clips", {"model": name}, [WEIGHTS])["weights"]


def files_of(folder):
    return {path.name: path.read_bytes() for path in folder.glob("[!.]*")}


def copy_by_hand(files, folder=WEIGHTS / "lab/net"):
    folder.mkdir(parents=True)
    for name, content in files.items():
        (folder / name).write_bytes(content)


@pytest.mark.parametrize("files", [SINGLE, SHARDED, TEXT_ONLY], ids=["chat", "sharded", "text"])
@pytest.mark.parametrize("source", ["download", "cache", "cache during an outage", "copy"])
def test_own_code_gets_the_whole_model_and_no_code(hub, files, source):
    hub.commits["lab/net"] = {OLD: files if source == "cache" else files | UNWANTED}
    if source.startswith("cache"):
        snapshot_download("lab/net", cache_dir="cache")
        hub.down = True
    if source == "copy":
        copy_by_hand(files)
    elif source != "cache":
        download_from_hub("lab/net", WEIGHTS)
    with allow_missing_weights():
        assert own().name == ("lab/net" if source == "copy" else f"lab/net@{OLD}")
        assert files_of(own().path) == files


def test_a_cached_vision_model_needs_its_preprocessor(hub):
    snapshot_download("lab/net", cache_dir="cache", ignore_patterns=["preprocessor_config.json"])
    with pytest.raises(MissingWeights):
        own()


def test_a_missing_shard_is_named_and_downloaded(hub, caplog):
    hub.commits["lab/net"] = {OLD: SHARDED}
    (download_from_hub("lab/net", WEIGHTS) / SHARDS[1]).unlink()
    with pytest.raises(MissingWeights, match=f"lacks the shard {SHARDS[1]}; run features weights get hf-hub:lab/net"):
        own()
    with allow_missing_weights():
        download_all(missing_weights(own()), [WEIGHTS])
    assert SHARDS[1] in caplog.text
    assert files_of(own().path) == SHARDED


@pytest.mark.parametrize(
    ("index", "message"),
    [
        (index_of("absent.safetensors"), "lacks the shard absent.safetensors"),
        *((index_of(name), "not a valid list") for name in ("modeling.py", "*.safetensors", "../a.safetensors", 1)),
        ({INDEX: b"[1"}, "not a valid list"),
    ],
)
def test_an_index_can_name_only_published_shards(hub, index, message):
    hub.commits["lab/net"] = {OLD: CONFIGS | UNWANTED | index}
    with pytest.raises(WeightsError, match=message):
        download_from_hub("lab/net", WEIGHTS)
    assert files_of(WEIGHTS / "lab/net") == CONFIGS | index


def test_a_folder_of_an_earlier_release_keeps_its_key(hub, caplog):
    snapshot_download("lab/net", local_dir=WEIGHTS / "lab/net", ignore_patterns=["*.jinja"])
    before = own().sha256
    download_from_hub("lab/net", WEIGHTS)
    assert own().sha256 == before
    assert "left without chat_template.jinja" in caplog.text


def make_old_folder(hub, origin, old, new):
    """Put the commit OLD into the weights folder in one of the ways that users do, and publish NEW."""
    hub.commits["lab/net"] = {OLD: old, NEW: new}
    if origin == "manual":
        copy_by_hand(old)
        return
    if origin == "cache":
        snapshot_download("lab/net", revision=OLD, cache_dir="cache")
    hub.down = origin == "cache"
    download_from_hub(f"lab/net@{OLD}", WEIGHTS)
    hub.down = False


def whole_folder():
    return {path: path.read_bytes() for path in WEIGHTS.rglob("*") if path.is_file()}


@pytest.mark.parametrize("origin", ["download", "cache"])
def test_one_file_can_become_shards(hub, origin):
    make_old_folder(hub, origin, SINGLE, SHARDED)
    download_from_hub("lab/net", WEIGHTS)
    assert (own().name, files_of(own().path)) == (f"lab/net@{NEW}", SHARDED)


@pytest.mark.parametrize("origin", ["download", "cache", "manual", "manual, during an outage"])
def test_a_file_of_the_users_never_hides_the_shards_of_an_update(hub, origin):
    make_old_folder(hub, origin.partition(",")[0], SINGLE, SHARDED)
    (single := WEIGHTS / "lab/net/model.safetensors").write_bytes(b"tuned")
    os.utime(single, (0, single.stat().st_mtime + 2))  # the file system's clock is coarse
    snapshot_download("lab/net", cache_dir="cache")
    hub.down, before = "outage" in origin, whole_folder()
    with pytest.raises(WeightsError, match="is not part of commit bbbbbbb"):
        download_from_hub(f"lab/net@{NEW}", WEIGHTS)
    assert whole_folder() == before


def test_merged_shards_stay_with_their_commit(hub):
    make_old_folder(hub, "download", SHARDED, SHARDED | {SHARDS[0]: b"new"})
    (WEIGHTS / "lab/net/model.safetensors").write_bytes(b"merged")
    download_from_hub(f"lab/net@{OLD}", WEIGHTS)
    with pytest.raises(WeightsError, match="is not part of commit bbbbbbb"):
        download_from_hub("lab/net", WEIGHTS)
    assert (own().name, files_of(own().path)["model.safetensors"]) == (f"lab/net@{OLD}", b"merged")


@pytest.mark.parametrize("old", [SINGLE, SHARDED], ids=["single", "sharded"])
@pytest.mark.parametrize("origin", ["download", "cache", "manual"])
def test_a_commit_without_usable_weights_changes_nothing(hub, origin, old):
    make_old_folder(hub, origin, old, CONFIGS | UNWANTED)
    before = whole_folder()
    with pytest.raises(WeightsError, match="other weight formats can contain code"):
        download_from_hub("lab/net", WEIGHTS)
    assert whole_folder() == before


@pytest.mark.parametrize(
    ("origin", "old", "new"),
    [
        *(("manual", *layouts) for layouts in ((SINGLE, SINGLE), (SHARDED, SINGLE), (SHARDED, SHARDED))),
        *((origin, SINGLE, SHARDED) for origin in ("download", "cache")),
    ],
)
def test_old_weights_do_not_pass_for_those_that_failed_to_arrive(hub, monkeypatch, origin, old, new):
    newer = {name: content + b" " for name, content in new.items()}
    make_old_folder(hub, origin, old, newer)
    serve = hub.do_GET

    def fail_on_weights(request):
        return request._send(b"", 503) if request.path.endswith(".safetensors") else serve(request)

    with monkeypatch.context() as patch, pytest.raises(WeightsError, match="run the command again"):
        patch.setattr(hub, "do_GET", fail_on_weights)
        patch.setattr("time.sleep", lambda seconds: None)
        download_from_hub("lab/net", WEIGHTS)
    with pytest.raises(MissingWeights):
        own(f"lab/net@{NEW}")
    with pytest.raises(MissingWeights):
        own()
    download_from_hub("lab/net", WEIGHTS)
    assert own().name == f"lab/net@{NEW}" and newer.items() <= files_of(own().path).items()
    assert ("model.safetensors" in files_of(own().path)) == (new is SINGLE)


@pytest.mark.parametrize("resolve", [own, built_in])
def test_two_commits_are_kept_side_by_side(hub, resolve):
    with allow_missing_weights():
        download_all(missing_weights([resolve(f"lab/net@{NEW}"), resolve(f"lab/net@{OLD[:7]}")]), [WEIGHTS])
    with pytest.raises(MissingWeights):
        resolve("lab/net")
    for name, commit in ((f"lab/net@{NEW[:9]}", NEW), (f"lab/net@{OLD}", OLD)):
        path = resolve(name).path
        assert files_of(path if path.is_dir() else path.parent) == HISTORY[commit]


def test_a_commit_is_found_in_the_cache_and_by_its_recorded_name(hub):
    download_from_hub("lab/net", WEIGHTS)
    snapshot_download("lab/net", revision=OLD, cache_dir="cache")
    fields = resolve_hub_model("clips", {"model": f"lab/net@{OLD[:7]}"}, [WEIGHTS])
    assert (fields["model"].name, fields["weights"].path.read_bytes()) == (f"lab/net@{OLD}", b"old")
    for each in fields.values():
        assert relocate_weights({"name": each.name, "sha256": each.sha256}, [WEIGHTS])["path"] == each.path


def test_timm_finds_a_commit(hub):
    config = {"config.json": b'{"architecture": "resnet18"}'}
    hub.commits["timm/net"] = {commit: files | config for commit, files in HISTORY.items()}
    download_from_hub(f"timm/net@{OLD}", WEIGHTS)
    folder, _ = find_timm_model(f"net@{OLD[:7]}", True, [WEIGHTS])
    assert find_weights(f"{folder}/model.safetensors", [WEIGHTS]).path.read_bytes() == b"old"
    with pytest.raises(MissingWeights, match=f"weights get hf-hub:timm/net@{NEW}"):
        find_timm_model(f"net@{NEW}", True, [WEIGHTS])


@pytest.mark.parametrize("changed", ["model.safetensors", "README.md"])
def test_an_interrupted_update_is_not_the_new_commit(hub, changed):
    hub.commits["lab/net"] = {OLD: SINGLE, NEW: SINGLE | {changed: b"new"}}
    folder = download_from_hub(f"lab/net@{OLD}", WEIGHTS)
    snapshot_download("lab/net", local_dir=folder, allow_patterns=["*.json"])
    with allow_missing_weights():
        assert download_all(missing_weights(own(f"lab/net@{NEW}")), [WEIGHTS]) == [folder]
    assert files_of(own(f"lab/net@{NEW}").path)[changed] == b"new"


def test_the_offline_instructions_supply_a_commit(hub):
    with allow_missing_weights():
        instructions = offline_instructions(missing_weights(own(f"lab/net@{OLD}")), [WEIGHTS])
    copy_by_hand(SHARDED, Path(instructions.splitlines()[1].strip()))
    assert files_of(own(f"lab/net@{OLD}").path) == SHARDED


@pytest.mark.parametrize("resolve", [own, built_in, lambda name: find_timm_model(name, True, [WEIGHTS])])
def test_a_branch_in_a_config_is_rejected(hub, resolve):
    with allow_missing_weights(), pytest.raises(ConfigError, match="cannot name a branch or tag; replace 'main'"):
        resolve("lab/net@main")


@pytest.mark.parametrize("files", [SINGLE, SHARDED])
def test_a_built_in_backend_points_to_own_functions(hub, files):
    copy_by_hand(files | {"config.json": b'{"architectures": ["LlavaForConditionalGeneration"]}'})
    with pytest.raises((ConfigError, WeightsError), match="your own function"):
        require_task("clips", resolve_hub_model("clips", {"model": "lab/net"}, [WEIGHTS])["model"], [""])


@pytest.mark.integration
@pytest.mark.parametrize("lost", [False, True])
def test_a_run_downloads_a_commit_once(hub, tmp_path, monkeypatch, capsys, lost):
    downloads = []

    def download_once(missing, folders):
        assert not downloads
        downloads.extend(download_all(missing, folders))
        if lost:
            shutil.rmtree(downloads[0])

    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    monkeypatch.setattr(weights_prompt, "download_all", download_once)
    write_video(tmp_path / "videos/a.mp4", 16)
    Path("idea.yaml").write_text(f"features: {{clips: {{backend: 'idea.py:embed', weights: 'hf-hub:lab/net@{OLD}'}}}}")
    status, _, errors = commands(capsys)("run", "videos", "--config-file", "idea.yaml", "--get-weights")
    assert (status, errors.count("still missing after its download")) == ((2, 1) if lost else (0, 0)), errors


def files_used(weights):
    return files_of(weights.path if weights.path.is_dir() else weights.path.parent)


@pytest.mark.parametrize("resolve", [own, built_in])
@pytest.mark.parametrize("replace", [False, True])
def test_main_is_downloaded_beside_a_commit(hub, resolve, replace):
    names = [f"lab/net@{OLD}", "lab/net"]
    with allow_missing_weights():
        download_all(missing_weights([*map(resolve, names)]), [WEIGHTS], replace)
    assert [files_used(resolve(name)) for name in names] == [HISTORY[OLD], HISTORY[NEW]]


@pytest.mark.parametrize("place", [{"cache_dir": "cache"}, {"local_dir": WEIGHTS / "lab/net"}])
def test_the_advised_download_of_a_commit_leaves_main_alone(hub, capsys, place):
    snapshot_download("lab/net", **place)
    with pytest.raises(MissingWeights) as missing:
        own(f"lab/net@{OLD}")
    assert commands(capsys)(*str(missing.value).partition("run features ")[2].split())[0] == 0
    assert [files_used(own()), files_used(own(f"lab/net@{OLD}"))] == [HISTORY[NEW], HISTORY[OLD]]


@pytest.mark.parametrize(
    ("files", "failing"), [(SHARDED, SHARDS[1]), (SHARDED, "tokenizer.json"), (SINGLE, "model.safetensors")]
)
def test_an_update_that_misses_a_file_fails_and_resumes(hub, monkeypatch, capsys, files, failing):
    newer = {name: content + b" " for name, content in files.items()}
    hub.commits["lab/net"] = {OLD: files, NEW: newer}
    download_from_hub(f"lab/net@{OLD}", WEIGHTS)
    serve = hub.do_GET
    with monkeypatch.context() as patch, pytest.raises(WeightsError, match="run the command again"):
        patch.setattr(hub, "do_GET", lambda self: self._send(b"", 503) if failing in self.path else serve(self))
        patch.setattr("time.sleep", lambda seconds: None)
        download_from_hub("lab/net", WEIGHTS)
    for resolve in (own, built_in, lambda name: find_weights(f"{name}/model.safetensors", [WEIGHTS])):
        with pytest.raises(MissingWeights):
            resolve("lab/net")
    assert commands(capsys)("weights", "check")[0] == 1
    with allow_missing_weights():
        download_all(missing_weights(own()), [WEIGHTS])
    assert files_used(own()) == newer


@pytest.mark.parametrize("from_cache", [False, True])
@pytest.mark.parametrize("newer", [SINGLE, CONFIGS | index_of("all.safetensors") | {"all.safetensors": b"all"}])
def test_an_update_deletes_obsolete_files_but_none_of_the_users(hub, newer, from_cache):
    hub.commits["lab/net"] = {OLD: SHARDED | {"vocab.txt": b"a", "merges.txt": b"b"}, NEW: newer}
    if from_cache:
        snapshot_download("lab/net", revision=OLD, cache_dir="cache")
    hub.down = from_cache
    folder = download_from_hub(f"lab/net@{OLD}", WEIGHTS)
    hub.down = False
    users = {"vocab.txt": b"edited", "tuned.safetensors": b"mine", "notes.json": b"{}"}
    for name, content in users.items():
        (folder / name).write_bytes(content)
    os.utime(folder / "vocab.txt", (0, folder.stat().st_mtime + 1))  # the file system's clock is coarse
    assert files_of(download_from_hub("lab/net", WEIGHTS)) == newer | users


@pytest.mark.parametrize("resolve", [own, built_in])
@pytest.mark.parametrize("place", ["moved/lab/net", f"moved/lab/net@{NEW}", "cache"])
def test_moved_weights_are_found_by_their_content(hub, resolve, place):
    download_from_hub("lab/net", WEIGHTS)
    recorded = resolve("lab/net")
    shutil.rmtree(WEIGHTS)
    download_from_hub(f"lab/net@{OLD}", Path("moved"))
    snapshot_download("lab/net", **{"cache_dir" if place == "cache" else "local_dir": place})
    for name in (recorded.name, recorded.name.partition("@")[0]):  # 0.3.0 recorded no commit
        found = relocate_weights({"name": name, "sha256": recorded.sha256, "path": recorded.path}, [Path("moved")])
        assert found["path"].is_relative_to(Path(place).absolute())
