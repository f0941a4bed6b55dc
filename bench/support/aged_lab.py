"""A lab's store after a year of runs, multiplied from one real run on synthetic videos. Part of `bench.aged_store`.

Manifests are written as a run writes them. An artifact is a copy of a real one, with another key and a new checksum.
"""

import hashlib
import json
import random
import shutil
import struct
import time
import zipfile
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

import av
import numpy as np

from bench.edit_loop import IDEA
from bench.support.scale_runs import run_command
from features.pipeline.state.manifest import replace_manifest
from features.store.commit import DAY
from features.store.layout import SUFFIXES, ArtifactFile, object_path
from features.store.lookup.selection import restrict_to_videos
from features.store.manifest import Manifest, project_id
from features.store.store import Store

# Percent of the runs. This mix is an assumption.
USUAL_RUNS = {
    "edit": 35,  # after an edit of a model's option
    "features": 4,  # after an edit of a feature's option
    "trial": 25,  # with --config
    "sweep": 12,  # the same, in a work folder of its own
    "snakemake": 12,  # the same, through plain Snakemake
    "limit": 5,
    "scratch": 7,  # on a copy of the videos that is gone afterwards
}
PROJECTS = {"main": 40, "second": 25, "third": 15, "fourth": 10, "fifth": 10}
RUNS_PER_CONFIG = 30
VIDEOS = 200
LIMIT = 4
CONFIG = """dataset: {{name: folder, as: cams}}
root: {root}
store: ../store
work: {work}
report: table
features:
  motion: dis
  clips: {{backend: "idea.py:embed", length: 4, resize: [32, 48]}}
models: [{{name: "idea.py:Distance", power: 2, seeds: [0, 1, 2]}}]
"""
SEAL_BYTES = len("sha256:") + 64


def write_first_run(folder: Path) -> None:
    """Write tiny videos, and run one config on them."""
    for number in range(VIDEOS):
        _write_video(folder / "cams", number)
    _write_config(folder / "main", "idea.yaml", folder / "cams", "work/idea")
    time.sleep(2)  # younger files would be hashed again by every command
    run_command(folder / "main", "run", "--cores", "1", "--config-file", "idea.yaml")


def write_usual_lab(first_run: Path, folder: Path, runs: int) -> None:
    """Write five projects with one store. Some of their configs run much more often than others."""
    lab = _Lab(first_run, folder, runs)
    generator = random.Random(0)
    for number in range(1, runs):
        (project,) = generator.choices(list(PROJECTS), list(PROJECTS.values()))
        configs = max(1, round(runs * PROJECTS[project] / 100 / RUNS_PER_CONFIG))
        (rank,) = generator.choices(range(configs), [1 / (rank + 3) for rank in range(configs)])
        (kind,) = generator.choices(list(USUAL_RUNS), list(USUAL_RUNS.values()))
        lab.add_run(number, project, f"try{rank}" if rank else "idea", kind)
    lab.repeat_first_run()


def write_daily_folders(first_run: Path, folder: Path, runs: int) -> None:
    """Write a project whose only config runs on another folder each time."""
    lab = _Lab(first_run, folder, runs)
    for number in range(1, runs):
        lab.add_run(number, "main", "idea", "folder")
    lab.repeat_first_run()


def _write_video(root: Path, number: int) -> None:
    """Write eight frames of a moving box. In every fourth video, a test video, it speeds up."""
    is_test = number % 4 == 0
    name = f"{'test' if is_test else 'train'}/v{number:04}"
    (root / name).parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(root / f"{name}.mp4"), "w") as file:
        stream = file.add_stream("mpeg4", rate=10, width=48, height=32)
        for frame in range(8):
            image = np.full((32, 48, 3), 20 + 4 * (number // 10), np.uint8)
            left = frame * (4 if is_test and frame > 3 else 1) + number % 10
            image[8:20, left : left + 8] = 230
            file.mux(stream.encode(av.VideoFrame.from_ndarray(image, format="rgb24")))
        file.mux(stream.encode())

    if is_test:
        (root / "labels/test").mkdir(parents=True, exist_ok=True)
        (root / "labels" / f"{name}.txt").write_text("0\n" * 4 + "1\n" * 4)


def _write_config(project: Path, file: str, root: Path, work: str) -> None:
    (project / file).parent.mkdir(parents=True, exist_ok=True)
    (project / file).write_text(CONFIG.format(root=root, work=work))
    (project / "idea.py").write_text(IDEA)


def _digest(*parts: object) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()


class _Template:
    """A Zarr artifact that can be written under other keys."""

    def __init__(self, artifact: ArtifactFile) -> None:
        self._artifact = artifact
        self._content = artifact.path.read_bytes()[:-SEAL_BYTES]
        with zipfile.ZipFile(artifact.path) as file:
            self._metadata = file.read("zarr.json")
            local_header = file.getinfo("zarr.json").header_offset
        directory_entry = self._content.rindex(b"PK\x01\x02")  # that of `zarr.json` is the last
        self._crc_offsets = (local_header + 14, directory_entry + 16)

    def write(self, store: Path, key: str) -> None:
        metadata = self._metadata.replace(self._artifact.key.encode(), key.encode())
        content = bytearray(self._content.replace(self._metadata, metadata))
        for offset in self._crc_offsets:
            struct.pack_into("<I", content, offset, zlib.crc32(metadata))

        path = store / object_path(self._artifact.kind, key, SUFFIXES["zarr"])
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(content + b"sha256:" + hashlib.sha256(content).hexdigest().encode())


class _UnlistedStore(Store):
    """Saves listing the manifests before each write. No two runs here archive a manifest under one name."""

    def manifest_names(self) -> list[str]:
        return []


@dataclass
class _Config:
    """A config file, with the manifest of its last edit and its runs on folders that are gone."""

    project: Path
    stem: str
    manifest: Manifest
    lost_runs: dict[str, float] = field(default_factory=dict)


class _Lab:
    def __init__(self, first_run: Path, folder: Path, runs: int) -> None:
        source = Store(first_run / "store")
        (self._first,) = source.manifests()
        self._templates = {artifact.key: _Template(artifact) for artifact in source.artifacts()}
        self._videos = first_run / "cams"

        shutil.copytree(source.path, folder / "store", ignore=shutil.ignore_patterns(f"{self._first.name}.*"))
        self._store = _UnlistedStore(folder / "store")
        self._folder = folder
        self._times = np.linspace(time.time() - 365 * DAY, time.time(), runs + 1).tolist()
        self._configs: dict[tuple[str, str], _Config] = {}
        self._current: dict[str, Manifest] = {}

    def repeat_first_run(self) -> None:
        """Leave `idea.yaml` of the main project with nothing to compute."""
        self._write(self._in_project(self._folder / "main", "idea"), self._times[-1])

    def add_run(self, number: int, project: str, stem: str, kind: str) -> None:
        if (project, stem) not in self._configs:
            folder = self._folder / project
            self._configs[project, stem] = _Config(folder, stem, self._in_project(folder, stem))
            kind = "edit"
        config = self._configs[project, stem]

        if kind in ("scratch", "folder"):
            manifest = self._on_other_folder(config, number, is_kept=kind == "folder")
        else:
            manifest = self._with_other_options(config, number, kind)
        if kind in ("edit", "features"):
            config.manifest = manifest
        self._write(manifest, self._times[number])

    def _in_project(self, project: Path, stem: str) -> Manifest:
        _write_config(project, f"{stem}.yaml", self._videos, f"work/{stem}")
        return replace(self._first, project=project_id(project), path=str(project), config=f"{stem}.yaml")

    def _with_other_options(self, config: _Config, number: int, kind: str) -> Manifest:
        power = 2 + number
        manifest = replace(
            config.manifest,
            frozen=json.loads(json.dumps(self._first.frozen).replace('"power": 2', f'"power": {power}')),
            named={named: self._copy(keys, number) for named, keys in self._first.named.items()},
            recipes=_digest(number),
            config_digest=_digest(number),
        )
        override = f"models.distance.power={power}"
        match kind:
            case "features":
                keys = self._first.features["cams"]
                return replace(manifest, features={"cams": {**keys, "clips": self._copy(keys["clips"], number)}})
            case "trial":
                return self._generated(config, manifest, f"work/{config.stem}/config.yaml", override)
            case "sweep":
                return self._generated(config, manifest, f"work/sweep-{number}/config.yaml", override)
            case "snakemake":
                return replace(manifest, overrides=(f"models=[{{power: {power}}}]",))
            case "limit":
                file = f"work/{config.stem}/config-limit.yaml"
                return self._generated(config, _limited(manifest), file, f"limit={LIMIT}")
        return manifest

    def _on_other_folder(self, config: _Config, number: int, is_kept: bool) -> Manifest:
        root = self._folder / "copies" / str(number) / "cams"
        manifest = self._generated(config, config.manifest, f"work/{config.stem}/config.yaml", f"root={root}")
        data_digest = _digest(number)[:32] + manifest.data_digest[32:]
        manifest = replace(
            manifest, place=str(root), folder=str(root), data_digest=data_digest, replaces=dict(config.lost_runs)
        )
        if is_kept:
            root.mkdir(parents=True)
        else:
            config.lost_runs[manifest.name] = self._times[number]
        return manifest

    def _generated(self, config: _Config, manifest: Manifest, file: str, override: str) -> Manifest:
        _write_config(config.project, file, self._videos, str(Path(file).parent))
        return replace(manifest, overrides=(override,), generated=file)

    def _copy(self, keys: Mapping[str, str], number: int) -> dict[str, str]:
        """Store artifacts under new keys, and return those by name."""
        for key in keys.values():
            self._templates[key].write(self._store.path, _digest(key, number))
        return {name: _digest(key, number) for name, key in keys.items()}

    def _write(self, manifest: Manifest, when: float) -> None:
        former = self._current.get(manifest.name)
        inherited = former.replaces if former else {}
        manifest = replace(manifest, time=when, replaces={**inherited, **manifest.replaces})
        replace_manifest(self._store, former, manifest)
        self._current[manifest.name] = manifest


def _limited(manifest: Manifest) -> Manifest:
    sample = restrict_to_videos(manifest, {"cams": list(manifest.datasets["cams"])[: 2 * LIMIT]})
    data_digest = manifest.data_digest[:32] + _digest(LIMIT)[:32]
    return replace(sample, partial=True, asked={**manifest.asked, "limit": LIMIT}, data_digest=data_digest)
