"""What an export prints for each script: the few things that are left for the user to do."""

import json
from collections.abc import Iterator, Sequence
from pathlib import Path

from features.exchange.trainers.script import Script
from features.exchange.trainers.script_text import CLASS_TABLE_SUFFIX
from features.exchange.trainers.steps import ConfigOptions, FixedSeed, FurtherExport, Remark, Scores
from features.utils.text.quoting import quote_shell

# The first line of a numbered step, and the commands below it.
Paragraph = tuple[str, Sequence[str]]


def format_instructions(script: Script) -> list[str]:
    """Return the numbered steps and the notes. Call this when the export's files are in place."""
    if script.obstacle:
        return [script.obstacle]

    lines = [f"To run {script.name} on this export:"]
    for number, (sentence, commands) in enumerate([*_training(script), *_results(script)], start=1):
        lines += [f"{number:2}. {sentence}", *(f"      {command}" for command in commands)]
    return lines + [f"Note: {note}" for note in _notes(script)]


def _training(script: Script) -> Iterator[Paragraph]:
    if pending := [step for step in script.select(FurtherExport) if not step.is_done()]:
        yield "Export what else it reads:", [_export_command(step, script.options) for step in pending]
    if not script.code.exists():
        clone = f"git clone {script.url} {quote_shell(str(script.code))}"
        yield "If the machine that trains cannot reach GitHub, get its code first:", [clone]
    yield "In a Python environment with its packages, run or submit:", [quote_shell(str(script.path))]


def _export_command(step: FurtherExport, options: ConfigOptions) -> str:
    needs_replace = step.replaces is not None and step.replaces.exists()
    return step.command(options) + (" --replace" if needs_replace else "")


def _results(script: Script) -> Iterator[Paragraph]:
    for scores in script.select(Scores):
        yield "For your table, add this to 'models', and repeat the exported run:", [_model_entry(script, scores)]
        if script.options.audit:
            audit = f"features audit {quote_shell(f'{script.code}.npz')} {script.options.audit}"
            yield "For the AUC on only the frames that it scores, run in your project's folder:", [audit]


def _model_entry(script: Script, scores: Scores) -> str:
    suffix = CLASS_TABLE_SUFFIX if scores.classes else ".npz"
    entry = ["name: import", f"label: {_quote_yaml(script.name)}", f"file: {_quote_yaml(f'{script.code}{suffix}')}"]
    if scores.classes:
        entry += ["column: score", f"classes: [{', '.join(map(_quote_yaml, scores.classes))}]"]
    if scores.smoothed:
        entry.append("smoothed: true")
    return f"- {{{', '.join(entry)}}}"


def _notes(script: Script) -> Iterator[str]:
    yield from (remark.text for remark in script.select(Remark))
    for scores in script.select(Scores):
        if scores.protocol:
            yield f"It smooths its scores. To smooth the other rows likewise, set 'protocols: [{scores.protocol}]'."
    for seed in script.select(FixedSeed):
        if seed.value is not None:
            yield f"It fixes its seed. To train several seeds, change seed={seed.value} in the script to seed=$number."
    if (earlier := Path(f"{script.code}.npz")).exists():
        yield f"Until the script succeeds, {earlier.name} has the scores of an earlier training."


def _quote_yaml(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)
