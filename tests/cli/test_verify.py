"""`features verify` reports which files are damaged, where, and how to fix them."""

import errno
import json
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from features.store.store import Store
from tests.support.commands import Run
from tests.support.damage import flip
from tests.support.sample_store import FIRST, SECOND


@pytest.mark.parametrize("words", [[], ["--depth", "structure"], ["--depth", "share", "--share", "50%"]])
def test_intact_store_passes(features: Run, words: list[str]) -> None:
    code, out, _ = features("verify", *words)
    assert code == 0
    assert out.startswith("2 artifacts, ") and out.endswith("no damage found\n")


@pytest.mark.parametrize("at", [0.01, 0.2, 0.5, 0.8, 0.999])
def test_a_flipped_bit_is_found_and_the_file_named(features: Run, store: Store, at: float) -> None:
    path = flip(store, FIRST, at)
    code, out, _ = features("verify")
    assert code == 1
    assert str(path) in out and "1 damaged file; delete them and rerun the pipeline" in out
    findings = json.loads(features("verify", "--json")[1])["findings"]
    assert {finding["file"] for finding in findings} == {str(path)}


def test_corrupt_manifest_and_broken_link_are_named(features: Run, store: Store) -> None:
    path = store.find("flow", FIRST)
    assert path is not None
    path.unlink()
    path.symlink_to("not fetched")
    (store.path / "roots" / "theirs.json").write_text('{"version": 1, "proj')
    code, out, _ = features("verify")
    assert code == 1
    assert f"{path}: name: not a valid artifact name, or a broken link\n" in out
    assert f"{store.path / 'roots' / 'theirs.json'}: record: is not a valid manifest" in out


def test_two_swapped_files_are_both_found(features: Run, store: Store) -> None:
    one, two = store.find("flow", FIRST), store.find("flow", SECOND)
    assert one is not None and two is not None
    content = one.read_bytes()
    one.write_bytes(two.read_bytes())
    two.write_bytes(content)
    code, out, _ = features("verify", "--depth", "structure")
    assert code == 1
    assert str(one) in out and str(two) in out


def test_truncated_file_is_found_at_any_depth(features: Run, store: Store) -> None:
    path = store.find("flow", FIRST)
    assert path is not None
    path.write_bytes(path.read_bytes()[:-30])
    for depth in ("structure", "share", "everything"):
        assert features("verify", "--depth", depth)[0] == 1


def test_single_artifact_can_be_verified(features: Run, store: Store) -> None:
    flip(store, FIRST)
    assert features("verify", SECOND[:8])[0] == 0
    assert features("verify", FIRST[:8])[0] == 1


def test_a_misplaced_file_is_found(features: Run, store: Store) -> None:
    path = store.find("flow", FIRST)
    assert path is not None
    path.rename(store.path / "objects" / SECOND[:2] / path.name)
    code, out, _ = features("verify")
    assert code == 1
    assert "not a valid artifact name" in out


def test_deleting_the_damaged_file_repairs_the_store(features: Run, store: Store) -> None:
    flip(store, FIRST).unlink()
    code, out, _ = features("verify")
    assert (code, out.split(",")[0]) == (0, "1 artifacts")


@pytest.mark.parametrize(
    "words, message",
    [
        (["--share", "5%"], "pass --depth share instead"),
        (["--depth", "share", "--share", "x"], "--share 'x' is not a valid fraction"),
        (["--recompute", "x"], "--recompute 'x' is not a valid fraction"),
    ],
)
def test_invalid_fraction_is_rejected(features: Run, words: list[str], message: str) -> None:
    code, _, err = features("verify", *words)
    assert code == 2
    assert message in err


def test_unreadable_store_is_an_error(features: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(folder: Path) -> Iterator[Path]:
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), str(folder))

    monkeypatch.setattr(Path, "iterdir", refuse)
    code, out, err = features("verify")
    assert (code, out) == (2, "")
    assert err.endswith("objects: Permission denied; check the path and its permissions\n")
