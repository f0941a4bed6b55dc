"""Conformance: change any file that a backend opens, and its recipe's digest changes, and with it every key."""

import json
import os
import sys
from contextlib import contextmanager
from importlib import import_module
from pathlib import Path

import numpy as np
import onnx
import pytest
import torch

from features.errors import ConfigError, WeightsError
from features.extract.adapters import huggingface
from features.extract.adapters.openmmlab import find_config
from features.extract.feature import Machine
from features.extract.flow.dis import DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.pretrained.weights import find_weights, weights_path
from features.extract.runtime.onnx_header import external_data_files, read_onnx_header
from features.recipe import Context
from features.registry import find, names
from features.store.digest import file_digest
from tests.extract.onnx_models import CELLS, save_graph, save_network
from tests.support.hub_folders import SMALL, saved

pytestmark = pytest.mark.integration

# Read by compiled code, which Python's audit events do not show.
NATIVELY_OPENED = ("*.onnx", "*.data", "*.safetensors")
_traces: list[set[Path]] = []


def _record_open(event, arguments):
    if _traces and event == "open" and isinstance(arguments[0], str | os.PathLike):
        _traces[-1].add(Path(arguments[0]).absolute())


sys.addaudithook(_record_open)


@contextmanager
def opened_below(folder):
    """Collect the files under a folder that the block opens. Bytecode counts as its source."""
    opened: set[Path] = set()
    _traces.append(set())
    try:
        yield opened
    finally:
        traced = {path for path in _traces.pop() if folder in path.parents and "__pycache__" not in path.parts}
    opened |= {path.resolve() for path in traced if path.is_file()}
    opened |= {path for pattern in NATIVELY_OPENED for path in folder.rglob(pattern)}


def assert_each_file_counts(files, digest):
    before = digest()
    for file in files:
        content = file.read_bytes()
        file.write_bytes(content + (b"\x28\x01" if file.suffix == ".onnx" else b"\n"))  # ONNX: model_version = 1
        assert digest() != before, f"{file.name} is read, but is not in the key"
        file.write_bytes(content)
    assert digest() == before


def onnx_detector(folder):
    save_network(folder / "net.onnx", np.zeros((6, CELLS)), external=True)
    return {"weights": "net.onnx"}


def onnx_pose(folder):
    save_network(folder / "net.onnx", np.zeros((56, CELLS)), external=True)
    return {"weights": "net.onnx"}


def imported_boxes(folder):
    for name in "ab":
        np.savez(folder / f"{name}.npz", **{f"{name}_boxes": np.zeros((1, 4)), f"{name}_offsets": np.array([0, 1])})
    return {"files": ["a.npz", "b.npz"]}


def hub_model(name):
    def make(folder):
        saved(folder, name)
        return {"model": f"tiny/{name}"}

    return make


# (kind, backend) -> a function that writes its files and returns its parameters.
SEVERAL_FILES = {
    ("boxes", "onnx"): onnx_detector,
    ("boxes", "import"): imported_boxes,
    ("boxes", "transformers"): hub_model("detr"),
    ("poses", "onnx"): onnx_pose,
    ("poses", "transformers"): hub_model("vitpose"),
    ("clips", "transformers"): hub_model("vit"),
}
OPENMMLAB = {("boxes", "mmdet"), ("poses", "mmpose")}
# These get their files from `weights_path` alone, which rejects a changed one. timm's recipes also hold the values of
# its config.json, and AlphaPose's those of its checkout.
NAMED_FILES_ONLY = {
    *(("flow", name) for name in ("raft", "flownet2")),
    *(("poses", name) for name in ("rtmo", "alphapose")),
    *(("clips", name) for name in ("i3d", "resnet50-i3d", "r2plus1d", "s3d", "clip", "mobilenet", "timm")),
    *(("maps", name) for name in ("mobilenet", "timm")),
}


def test_every_backend_with_files_is_covered():
    with_files = {
        (kind, name)
        for kind in ("flow", "boxes", "poses", "tracks", "clips", "maps")
        for name, path in names(kind).items()
        if path.startswith("features.")
        and any("Weights" in str(field.annotation) for field in find(kind, name).model_fields.values())
    }
    assert with_files == {*SEVERAL_FILES, *OPENMMLAB, *NAMED_FILES_ONLY}


@pytest.mark.parametrize(("kind", "backend"), SEVERAL_FILES)
def test_each_file_that_a_backend_opens_is_in_its_key(tmp_path, kind, backend):
    parameters = SEVERAL_FILES[kind, backend](tmp_path)
    recipes = {"frames": FramesRecipe(), "flow": DisRecipe(frames=FramesRecipe())}
    if (kind, backend) == ("poses", "transformers"):
        recipes["boxes"] = find("feature", "boxes").resolve("motion", Context("folder", (), recipes))
        parameters["origins"] = "motion"

    def configured():
        return find(kind, backend).configured(parameters, Context("folder", (tmp_path,), recipes))

    recipe = configured()
    with opened_below(tmp_path) as opened:
        recipe.load(Machine())
    assert len(opened) > 1
    assert_each_file_counts(opened, lambda: configured().digest)


CONFIGS = {
    "inherited": {
        "mine.py": "_base_ = ['sub/base.py', 'more.yaml']",
        "sub/base.py": "_base_ = '../root.py'",
        "root.py": "a = 1",
        "more.yaml": "_base_: last.json\nb: 2",
        "last.json": '{"c": true}',
    },
    "custom imports": {
        "mine.py": "custom_imports = dict(imports=['own_layers.head'])",
        "own_layers/__init__.py": "",
        "own_layers/head.py": "from . import blocks",
        "own_layers/blocks.py": "WIDTH = 1",
    },
    "read_base": {
        "mine.py": "from mmengine.config import read_base\nwith read_base():\n"
        "    from .near import *\n    from own_configs.far import *",
        "near.py": "a = 1",
        "own_configs/__init__.py": "",
        "own_configs/far.py": "b = 2",
    },
}


@pytest.mark.parametrize("case", CONFIGS)
def test_each_file_that_mmengine_opens_is_in_the_digest_of_a_config(tmp_path, monkeypatch, case):
    monkeypatch.syspath_prepend(tmp_path)
    for name, text in CONFIGS[case].items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    with opened_below(tmp_path) as opened:
        import_module("mmengine.config").Config.fromfile(tmp_path / "mine.py")
    assert len(opened) > 2
    assert_each_file_counts(opened, lambda: find_config("mine.py", "mmdet", [tmp_path]).sha256)


def test_a_users_keypoint_definition_is_in_the_digest_of_a_config(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "mine.py").write_text("dataset = dict(metainfo=dict(from_file='joints.py'))")
    (tmp_path / "joints.py").write_text("dataset_info = {}")
    assert_each_file_counts([tmp_path / "joints.py"], lambda: find_config("mine.py", "mmpose", [tmp_path]).sha256)


def test_a_config_that_inherits_from_itself_is_rejected(tmp_path):
    (tmp_path / "mine.py").write_text("_base_ = 'mine.py'")
    with pytest.raises(ConfigError, match="inherits from itself"):
        find_config("mine.py", "mmdet", [tmp_path])


def test_single_file_is_identified_by_its_sha256(tmp_path):
    path = save_network(tmp_path / "net.onnx", np.zeros((6, CELLS)), metadata={"location": "lab"})
    assert find_weights("net.onnx", [tmp_path]).sha256 == file_digest(path)


def test_external_data_that_changes_or_is_missing_is_reported(tmp_path):
    onnx_detector(tmp_path)
    planned = find_weights("net.onnx", [tmp_path])
    (tmp_path / "net.onnx.data").write_bytes(b"retrained")
    with pytest.raises(WeightsError, match="changed since the plan was made"):
        weights_path(planned)
    (tmp_path / "net.onnx.data").unlink()
    with pytest.raises(WeightsError, match=r"'net\.onnx\.data', which is missing"):
        find_weights("net.onnx", [tmp_path])


def test_external_data_of_constants_and_subgraphs_is_found(tmp_path):
    helper, values = onnx.helper, np.zeros(400, np.float32)
    result = helper.make_tensor_value_info("result", onnx.TensorProto.FLOAT, [400, "n"])
    constant = helper.make_node("Constant", [], ["result"], value=onnx.numpy_helper.from_array(values, "a"))
    branches = {
        "then_branch": helper.make_graph([constant], "then", [], [result]),
        "else_branch": helper.make_graph([], "else", [], [result], [onnx.numpy_helper.from_array(values, "b")]),
    }
    node = helper.make_node("If", ["flag"], ["result"], **branches)
    path = save_graph(tmp_path / "net.onnx", [node], [], [result], {"c": values}, {"task": "detect"})
    onnx.save(onnx.load(path), path, save_as_external_data=True, all_tensors_to_one_file=False, convert_attribute=True)
    assert external_data_files(path) == ("a", "b", "c")
    header = read_onnx_header(path)
    assert (header.metadata, header.outputs) == ({"task": "detect"}, {"result": (400, None)})
    assert (header.initializers, header.nodes) == ({"c": (400,)}, (("If", ("flag",), ("result",)),))


def test_key_uses_the_weights_next_to_the_hub_config(tmp_path):
    saved(tmp_path / "second", "vit")
    (tmp_path / "first/tiny/vit").mkdir(parents=True)
    torch.save({}, tmp_path / "first/tiny/vit/model.safetensors")
    resolved = huggingface.resolve_hub_model("clips", {"model": "tiny/vit"}, [tmp_path / "first", tmp_path / "second"])
    assert resolved["weights"].sha256 == file_digest(tmp_path / "second/tiny/vit/model.safetensors")


def test_a_hub_checkpoint_with_more_layers_than_its_config_is_rejected(tmp_path, monkeypatch):
    monkeypatch.setitem(SMALL, "num_hidden_layers", 2)
    saved(tmp_path, "vit")
    config = tmp_path / "tiny/vit/config.json"
    config.write_text(json.dumps(json.loads(config.read_text()) | {"num_hidden_layers": 1}))
    with pytest.raises(WeightsError, match=r"more layers than its config\.json"):
        huggingface.build_hub_model(
            "AutoModel", **huggingface.resolve_hub_model("clips", {"model": "tiny/vit"}, [tmp_path]), seed=0
        )


def test_each_file_that_a_tokenizer_opens_is_in_its_digest(tmp_path):
    saved(tmp_path, "siglip")
    model = huggingface.resolve_hub_model("clips", {"model": "tiny/siglip"}, [tmp_path])["model"]
    with opened_below(tmp_path) as opened:
        huggingface.import_transformers().AutoTokenizer.from_pretrained(model.path)
    text_files = {file for file in opened if file.name not in (huggingface.CONFIG, huggingface.WEIGHTS)}
    assert text_files
    assert_each_file_counts(text_files, lambda: huggingface.tokenizer_digest(model))
