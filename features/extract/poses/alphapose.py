"""Poses by AlphaPose, which the user has installed. It runs as a program for one video after the other.

The command is that of gen_data.py of orhir/STG-NF @edb5f32, which made published poses. That script ignores the exit
status, results of earlier runs, and errors that the program only prints. They are checked here.
"""

import os
import re
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, ClassVar, Literal, Self

import psutil
from pydantic import Field

from features.datasets.formats.alphapose import AlphaPoseResults
from features.datasets.people import NOBODY, People
from features.errors import ConfigError, SourceError, WeightsError
from features.extract.feature import Machine, VideoInput
from features.extract.parameters import Part
from features.extract.poses.backend import FramePoses, PoseBackend, PoseBackendRecipe, sampled_people
from features.extract.pretrained.weights import find_weights, placeholder, weights_path
from features.extract.runtime.devices import cannot_use
from features.recipe import Context, Weights
from features.utils.system import EXEC_WITH_PARENT, killed_with_parent
from features.video.source import list_images

WHAT = "poses backend 'alphapose'"
PROGRAM = "scripts/demo_inference.py"
RESULTS = "alphapose-results.json"
# The program's main loop catches every exception, prints it and then this. Then it hangs, or ends with status 0.
GAVE_UP = "An error as above occurs when processing the images"
TRACKER = "trackers/tracker_cfg.py"
# A line of the tracker's settings with the name of a weights file: `cfg.loadmodel = "trackers/weights/osnet_....pth"`.
NAMED = re.compile(r"""^[^#\n]*?["']([^"'\n]+\.pth)["']""", re.MULTILINE)
# The network that gen_data.py uses.
CFG = "configs/coco/resnet/256x192_res152_lr1e-3_1x-duc.yaml"
CHECKPOINT = "pretrained_models/fast_421_res152_256x192.pth"
# Default time limit in seconds: for loading the networks, and for each frame on a slow CPU.
START_SECONDS, FRAME_SECONDS = 900.0, 10.0
LOOK_EVERY = 0.5  # seconds between two looks at what the program prints
TAIL_LINES = 3
START = EXEC_WITH_PARENT  # the released name


class Checkout(Part):
    """An AlphaPose on this machine.

    folder   the folder of its sources
    python   the interpreter of its environment
    timeout  time limit for a video in seconds; None: by its length
    """

    folder: Path
    python: str
    timeout: float | None


class AlphaPoseRecipe(PoseBackendRecipe):
    """A pose network of AlphaPose, with its detector and tracker.

    cfg, checkpoint  the network, as paths below the checkout
    detector         `yolo` is YOLOv3-SPP; UBnormal's published poses were made with `yolox-x`
    track            persons are followed (`--pose_track`), and overlapping poses stay
    own              settings and weights of the detector and, with `track`, of the tracker, if they are in their usual
                     places
    checkout         where AlphaPose is on this machine; not part of the key
    """

    backend: ClassVar[str] = "alphapose"
    uses_gpu: ClassVar[bool] = True
    third_party: ClassVar[bool] = True
    worker: ClassVar[str] = "features.extract.poses.alphapose:AlphaPose"

    cfg: Weights
    checkpoint: Weights
    detector: Literal["yolo", "yolox", "yolox-x", "yolox-l", "yolox-m", "yolox-s", "yolox-tiny"] = "yolo"
    track: bool = True
    own: tuple[Weights, ...]
    checkout: Checkout | None = Field(None, exclude=True)

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe for `cfg`, `checkpoint` (paths in the checkout, by default gen_data.py's), `detector`, `track`.

        Three more parameters are about this machine: `checkout` (a folder, or its name in a folder of weights),
        `python` (the interpreter of its environment) and `timeout` (time limit for a video in seconds).
        """
        wished = dict(parameters)
        folder = _folder(str(wished.pop("checkout", None) or "AlphaPose"), context.weights)
        python = _interpreter(str(wished.pop("python", None) or "python"))
        checkout = Checkout(folder=folder, python=python, timeout=_seconds(wished.pop("timeout", None)))
        files = {
            "cfg": _find_in_checkout(wished.get("cfg", CFG), folder),
            "checkpoint": _find_in_checkout(wished.get("checkpoint", CHECKPOINT), folder),
        }
        recipe = super().configured({**wished, **files, "own": (), "checkout": checkout}, context)
        return recipe.model_copy(update={"own": _own(folder, recipe)})

    @property
    def identified(self) -> bool:
        """True if persons are tracked."""
        return self.track


class AlphaPose(PoseBackend):
    """Poses of an AlphaPose checkout, with ids if persons are tracked."""

    recipe: AlphaPoseRecipe

    def __init__(self, recipe: AlphaPoseRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        if recipe.checkout is None:
            raise WeightsError("AlphaPose's checkout was not looked up; name it by 'checkout' below features, poses")
        self.checkout = recipe.checkout
        self.gpu = machine.device.partition(":")[2] or "-1"
        if machine.device.startswith("cuda") and not finds_gpu(self.checkout.python):
            cannot_use(machine, "the torch of AlphaPose's environment finds no GPU", "install torch for CUDA there")

    def poses(self, video: VideoInput) -> Iterator[FramePoses]:
        """The persons of each frame in the program's order, in pixels of the scaled frames."""
        for rows, ids in sampled_people(self.people(video), video):
            yield rows, ids if self.recipe.track else None

    def people(self, video: VideoInput) -> People:
        """The persons that the program finds in the source. Frames have the source's numbers, from 0.

        Raises SourceError if the program fails, or if its result does not belong to this video.
        """
        seconds = self.checkout.timeout or START_SECONDS + FRAME_SECONDS * video.index.frames
        with tempfile.TemporaryDirectory(prefix="features-alphapose-") as name:
            # Each run has a new folder, so the results of another run cannot be there.
            folder = Path(name)
            results = folder / "results"
            results.mkdir()
            command = self.command(_source(video, folder / "images"), results)
            run(command, self.checkout.folder, folder, seconds)
            if not (results / RESULTS).is_file():
                raise SourceError(f"AlphaPose reported success but wrote no {RESULTS}; check that it runs by itself")
            found = AlphaPoseResults().read(results / RESULTS)
        return self._checked(found, video.index.frames)

    def command(self, source: Sequence[str], results: Path) -> list[str]:
        """The program's command line. Every path is a separate argument."""
        return [
            *(self.checkout.python, PROGRAM, "--sp", "--gpus", self.gpu),
            *("--cfg", str(weights_path(self.recipe.cfg).absolute())),
            *("--checkpoint", str(weights_path(self.recipe.checkpoint).absolute())),
            *("--detector", self.recipe.detector),
            *(("--pose_track",) if self.recipe.track else ()),
            *("--outdir", str(results)),
            *source,
        ]

    def _checked(self, found: People, frames: int) -> People:
        if len(found) and not 0 <= found.frames[0] <= found.frames[-1] < frames:
            last = found.frames[-1]
            raise SourceError(f"AlphaPose found a person in frame {last}, but the video has {frames}, numbered from 0")
        if self.recipe.track and (found.ids == NOBODY).any():
            raise SourceError("AlphaPose gave poses without a track although it was told to track; say track: false")
        return found


def finds_gpu(python: str) -> bool:
    """Whether the torch of an interpreter can use a GPU. If not, the program takes the CPU, and does not say so."""
    code = "import sys, torch; sys.exit(not torch.cuda.is_available())"
    return subprocess.run([python, "-c", code], capture_output=True, check=False).returncode == 0


def run(command: Sequence[str], folder: Path, logs: Path, seconds: float) -> None:
    """Run a command in a folder until it ends or gives up. Its output goes to files in `logs`.

    None of its processes remains afterwards. Raises SourceError, with the last lines of the output, if it fails or runs
    longer than `seconds`.
    """
    name = Path(command[1]).name
    printed, errors = logs / "stdout", logs / "stderr"
    with printed.open("wb") as out, errors.open("wb") as err:
        process = subprocess.Popen(
            killed_with_parent(command),
            cwd=folder,
            stdin=subprocess.DEVNULL,
            stdout=out,
            stderr=err,
            env={**os.environ, "PYTHONUNBUFFERED": "1"},
            start_new_session=True,
        )
        try:
            _wait(process, printed, seconds, name)
        finally:
            _end(process)
    if (said := _before_giving_up(printed)) is not None:
        raise SourceError(f"{name} failed: {_last_lines(said)}")
    if process.returncode:
        raise SourceError(f"{name} ended with status {process.returncode}: {_last_lines(_text(errors))}")


def _wait(process: subprocess.Popen[bytes], printed: Path, seconds: float, name: str) -> None:
    """Wait until the program ends or gives up: then it may hang. Raises SourceError if that takes too long."""
    deadline = time.monotonic() + seconds
    while _before_giving_up(printed) is None:
        with suppress(subprocess.TimeoutExpired):
            process.wait(LOOK_EVERY)
            return
        if time.monotonic() > deadline:
            raise SourceError(f"{name} did not end within {seconds:.0f} s and was killed; raise its 'timeout'")


def _end(process: subprocess.Popen[bytes]) -> None:
    """Kill all processes that remain in the program's group, and wait until they have ended.

    Until then they may write into the folder of this run, or hold the memory that the next run needs.
    """
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, signal.SIGKILL)
        while any(_runs_in(process.pid, other) for other in psutil.process_iter()):
            time.sleep(0.01)
    process.wait()


def _runs_in(group: int, process: psutil.Process) -> bool:
    """Whether a process of a group still runs. A zombie does not: it only waits until somebody notes its end."""
    try:
        return os.getpgid(process.pid) == group and process.status() != psutil.STATUS_ZOMBIE
    except (OSError, psutil.Error):
        return False


def _before_giving_up(printed: Path) -> str | None:
    """What the program printed before it gave up. None if it did not."""
    said, gave_up, _ = _text(printed).partition(GAVE_UP)
    return said if gave_up else None


def _text(path: Path) -> str:
    return path.read_text(encoding="utf-8", errors="replace")


def _last_lines(text: str) -> str:
    """The end of a text as one line. Progress bars overwrite themselves with carriage returns."""
    lines = [line.strip() for line in text.replace("\r", "\n").split("\n") if line.strip()]
    return " | ".join(lines[-TAIL_LINES:]) or "it printed nothing"


def _source(video: VideoInput, links: Path) -> list[str]:
    """The options that name the video to the program.

    The program sorts a folder's images by their names, and uses these as names of frames. So it gets a folder of links
    to the images, numbered from 0 in the order of the frames.
    """
    if video.index.reader == "none":
        raise SourceError(f"{video.path} was published without pictures; use poses: import")
    if not video.path.is_dir():
        return ["--video", str(video.path.absolute())]
    links.mkdir()
    for number, image in enumerate(list_images(video.path)):
        (links / f"{number:08d}{image.suffix}").symlink_to(image.absolute())
    return ["--indir", str(links)]


def _find_in_checkout(name: str, folder: Path) -> Weights:
    """A file of the checkout. A missing one gets its full path, since it does not belong in the weights folder."""
    found = find_weights(name, [folder])
    return found if found.path else placeholder(str(folder.absolute() / name))


def _own(folder: Path, recipe: AlphaPoseRecipe) -> tuple[Weights, ...]:
    """Files that change the numbers but are not on the command line (AlphaPose's detector/apis.py and trackers).

    Raises WeightsError if the tracker's settings name weights that do not exist.
    """
    detector = recipe.detector
    if detector == "yolo":
        names = ["detector/yolo_cfg.py", "detector/yolo/data/yolov3-spp.weights"]
    else:
        file = "yolox_x" if detector == "yolox" else detector.replace("-", "_")
        names = ["detector/yolox_cfg.py", f"detector/yolox/data/{file}.pth"]
    found = [find_weights(name, [folder]) for name in names if (folder / name).is_file()]
    return (*found, *(_tracker(folder) if recipe.track else ()))


def _tracker(folder: Path) -> Iterator[Weights]:
    """The tracker's settings, and the weights that they name. With these it recognises persons."""
    if (folder / TRACKER).is_file():
        yield find_weights(TRACKER, [folder])
        settings = (folder / TRACKER).read_text(encoding="utf-8", errors="replace")
        yield from (_find_in_checkout(name, folder) for name in NAMED.findall(settings))


def _folder(name: str, folders: Sequence[Path]) -> Path:
    places = [Path(folder) / name for folder in folders] or [Path(name)]
    for place in places:
        if (place / PROGRAM).is_file():
            return place.absolute()
    looked = ", ".join(map(str, places))
    raise ConfigError(f"{WHAT}: no AlphaPose ({PROGRAM}) at {looked}; name its folder by 'checkout'")


def _interpreter(name: str) -> str:
    found = shutil.which(name)
    if found is None:
        raise ConfigError(f"{WHAT}: no interpreter {name!r}; name that of AlphaPose's environment by 'python'")
    return str(Path(found).absolute())


def _seconds(value: Any) -> float | None:
    if value is None or (isinstance(value, int | float) and value > 0):
        return value
    raise ConfigError(f"{WHAT}: timeout is {value!r}, expected seconds above 0")
