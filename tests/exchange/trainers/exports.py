"""Small exports of clip features without a store, and their instructions and scripts."""

import shlex
from dataclasses import replace
from pathlib import Path

from features.exchange.trainers.clips.shared.lists import ClipExport
from features.exchange.trainers.clips.table import TRAINERS
from features.exchange.trainers.instructions import format_instructions
from features.exchange.trainers.script import plan_scripts
from features.exchange.trainers.script_text import script_text
from features.exchange.trainers.steps import ConfigOptions
from tests.exchange.trainers.clips.test_clip_layouts import VIDEOS, video

OUT = Path("/out")


def training_videos(abnormal, normal):
    """Return the test videos of `VIDEOS`, after this many training videos of each kind."""
    train = [video(f"fight{n}", "train", "Fighting") for n in range(abnormal)]
    train += [video(f"calm{n}", "train") for n in range(normal)]
    return [*train, *(each for each in VIDEOS if each.split == "test")]


def printed_steps(layout, folder, videos=VIDEOS, crops=1, channels=24, dataset="yard", **fields):
    """Write a layout's lists to `folder`, and return its steps as one text, as if the export were in `OUT`."""
    trainer = TRAINERS[layout]
    per_video = crops if trainer.format.name == "crop-files" else 1
    stems = {each.name: OUT / trainer.features.format("rgb") / trainer.place(each) for each in videos}
    files = {name: [f"{stem}__{crop}.npy" for crop in range(per_video)] for name, stem in stems.items()}
    export = ClipExport(folder, videos, files, dataset, crops=crops, channels=channels, out=OUT, **fields)
    export = replace(export, summary=trainer.finish(export))
    return all_steps(trainer.repositories, export, OUT, ConfigOptions(audit="--config-file my.yaml"))


def all_steps(repositories, export, out, options):
    """Return the instructions, and the part of each script that depends on the export."""
    lines = []
    for script in plan_scripts([replace(each, repairs=()) for each in repositories], export, out, options):
        body = script_text(script).partition("open a window\n")[2].partition("\n# Save each video's")[0]
        lines += ["", *format_instructions(script), *body.splitlines()]
    return "".join(f"{line}\n" for line in lines)


def replacements(text):
    """Return old text -> new text, apart from the edit of a fixed seed."""
    edits = (shlex.split(line)[2:] for line in text.splitlines() if line.startswith("replace "))
    return {old: new for old, new in edits if not new.endswith("$seed")}
