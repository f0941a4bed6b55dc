"""A folder with a video, and a store that holds its boxes, its flow and the scores of two models."""

from pathlib import Path

import numpy as np

from features.extract.boxes.recipe import BoxesRecipe
from features.extract.flow.dis import DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.models.scores import ScoresWriter
from features.recipe import Context
from features.report.view import write_clip
from features.store.arrays.specs import ArraySpec
from features.store.arrays.table import TableWriter
from features.store.manifest import new_manifest
from features.store.store import Store
from features.video.reading import make_index

FRAMES, FPS, HEIGHT, WIDTH = 50, 25, 96, 128
ALARM = range(20, 40)
PERSON = 0
REASONS = ("too slow", "too fast")


def make_scored(folder: Path) -> Path:
    """Create `walk.mp4` and `store` in a folder. Model `late` has scored `square/walk`, `early` another video."""
    pixels = np.full((FRAMES, HEIGHT, WIDTH, 3), 60, np.uint8)
    for number, frame in enumerate(pixels):
        x1, y1, x2, y2 = box_at(number)
        frame[y1:y2, x1:x2] = (40, 60, 220)
    write_clip(folder / "walk.mp4", iter(pixels), FPS)
    source = make_index(folder / "walk.mp4").digest
    store = Store(folder / "store", create=True)
    recipes = {"frames": FramesRecipe(), "flow": DisRecipe(frames=FramesRecipe())}
    recipes["boxes"] = BoxesRecipe.resolve("motion", Context("square", (), recipes))
    with store.create("boxes", "b" * 64, recipe=recipes["boxes"], inputs={"source": source}) as out:
        table = TableWriter(out, "boxes", ("x1", "y1", "x2", "y2", "score", "label", "origin"))
        for number in range(FRAMES):
            table.frame(np.array([[*box_at(number), 0.9, PERSON, 0]], np.float32))
        table.close()
    with store.create("flow", "f" * 64, recipe=recipes["flow"], inputs={"source": source}) as out:
        out.add(ArraySpec("flow", "int16", (2, HEIGHT, WIDTH), scale_factor=1 / 64, fill_value=-32768))
        out.append("flow", np.ones((FRAMES - 1, 2, HEIGHT, WIDTH), np.float32))
    for key, scored in (("1" * 64, "0" * 64), ("2" * 64, source)):
        with store.create("scores", key, recipe=FramesRecipe(), inputs={}) as out:
            write_scores(ScoresWriter(out, reasons=REASONS), scored)
            out.note(threshold={"quantile": 1.0, "value": 1.0})
    features = {"boxes": {source: "b" * 64}, "flow": {source: "f" * 64}}
    models = {"square/early": "1" * 64, "square/late": "2" * 64}
    root = new_manifest(folder, {"square": {"walk": source}}, {"square": features}, {"scores": models})
    store.write_manifest(root.project, root)
    return folder


def box_at(number: int) -> tuple[int, int, int, int]:
    """Return the box of the only object in a frame."""
    return number, 30, number + 20, 70


def write_scores(writer: ScoresWriter, source: str) -> None:
    """Write a video whose only object is too fast in the frames `ALARM`."""
    high = np.isin(np.arange(FRAMES), ALARM)
    scores = np.where(high, 2.0, 0.1)
    objects = np.array([[number, *box_at(number), scores[number]] for number in range(FRAMES)])
    writer.video(source, scores, objects, reasons=np.stack([~high * 0.1, high * 2.0], axis=1))
    writer.close()
