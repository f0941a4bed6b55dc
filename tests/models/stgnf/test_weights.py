"""Third-party checkpoints are read without executing code, and rejected in one line if they do not fit."""

import pickle
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch

from features.errors import WeightsError
from features.extract.pretrained.weights import find_weights
from features.models.stgnf.recipe import StgnfRecipe
from features.models.stgnf.weights import load_weights, read_checkpoint
from tests.models.stgnf.checkpoints import parameters, prior, write

RAN = []


class Hostile:
    def __reduce__(self) -> Any:
        return RAN.append, (1,)


@pytest.mark.parametrize("name", ["published.tar", "state_dict.pt", "state_dict.npz"])
def test_every_checkpoint_format_is_read(tmp_path: Path, name: str) -> None:
    checkpoint = read_checkpoint(write(tmp_path / name, {**parameters(), **prior(3.0)}))
    assert checkpoint.settings == {"K": 8, "seg_len": 24, "R": 3.0}
    assert {key: value.tolist() for key, value in checkpoint.parameters.items()} == {
        key: value.tolist() for key, value in parameters().items()
    }


def test_file_without_a_prior_has_no_r(tmp_path: Path) -> None:
    assert read_checkpoint(write(tmp_path / "some.pt", parameters(16))).settings == {"K": 8, "seg_len": 16}


@pytest.mark.parametrize(
    ("changed", "message"),
    [({"seg_len": 16}, "seg_len 24, but the config has 16"), ({"R": 10.0}, "R 3, .* has 10; set .*seg_len: 24, R: 3")],
)
def test_checkpoint_with_other_settings_is_rejected(tmp_path: Path, changed: dict[str, Any], message: str) -> None:
    write(tmp_path / "some.tar", {**parameters(), **prior(3.0)})
    weights = find_weights("some.tar", [tmp_path])
    load_weights(StgnfRecipe(windows="published", weights=weights))
    with pytest.raises(WeightsError, match=message):
        load_weights(StgnfRecipe(windows="published", weights=weights, **changed))


def broken(path: Path) -> None:
    whole = write(path.with_suffix(".whole"), parameters()).read_bytes()
    path.write_bytes(whole[: len(whole) // 2])


WRONG = {
    "text.tar": (lambda path: path.write_text("no weights"), "not a torch file"),
    "half.pt": (broken, "not a torch file"),
    "text.npz": (lambda path: path.write_text("no weights"), "not a valid npz file"),
    "pickled.npz": (lambda path: np.savez(path, a=np.array([Hostile()], object)), "not a valid npz file"),
    "hostile.tar": (
        lambda path: torch.save({"state_dict": Hostile()}, path),
        "contains objects other than tensors and settings",
    ),
    "plain.tar": (lambda path: path.write_bytes(pickle.dumps(Hostile())), "not a torch file"),
    "list.pt": (lambda path: torch.save([1, 2], path), "contains no named tensors"),
    "other.pt": (lambda path: torch.save({"a": torch.ones(2)}, path), "contains no STG-NF parameters"),
}


@pytest.mark.parametrize("name", WRONG)
def test_invalid_checkpoint_is_rejected_in_one_line_and_never_executed(tmp_path: Path, name: str) -> None:
    make, message = WRONG[name]
    make(tmp_path / name)
    with pytest.raises(WeightsError, match=message) as error:
        read_checkpoint(tmp_path / name)
    assert "\n" not in str(error.value) and "weights_only" not in str(error.value)
    assert RAN == []


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"flow.layers.3.extra": torch.ones(1)}, "another network: flow.layers.3.extra"),
        ({"flow.layers.0.actnorm.bias": torch.ones(2)}, r"actnorm.bias has shape \(2,\), expected \(1, 2, 1, 1\)"),
        ({"flow.layers.0.actnorm.bias": torch.full((1, 2, 1, 1), np.nan)}, "non-finite"),
    ],
)
def test_mismatched_network_is_rejected(tmp_path: Path, change: dict[str, Any], message: str) -> None:
    with pytest.raises(WeightsError, match=message):
        read_checkpoint(write(tmp_path / "some.pt", {**parameters(), **change}))


@pytest.mark.shared
@pytest.mark.parametrize(
    ("name", "seg_len", "centre"),
    [("ShanghaiTech_85_9", 24, 3.0), ("UBnormal_unsupervised_71_8", 16, 3.0), ("UBnormal_supervised_79_2", 16, 10.0)],
)
def test_three_formats_of_a_pretrained_checkpoint_agree(shared: Path, name: str, seg_len: int, centre: float) -> None:
    forms = [
        read_checkpoint(shared / "weights/stgnf" / f"{name}{end}")
        for end in (".tar", "_state_dict.pt", "_state_dict.npz")
    ]
    assert [form.settings.get("R") for form in forms] == [centre, centre, None]
    assert all(form.settings["seg_len"] == seg_len for form in forms)
    for form in forms[1:]:
        assert all(torch.equal(value, forms[0].parameters[key]) for key, value in form.parameters.items())
