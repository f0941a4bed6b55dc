"""The text of a script. It needs only Bash 3.2, Git and the trainer's own Python environment."""

import hashlib
import os
import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.exchange.trainers.script import Script
from features.exchange.trainers.steps import (
    CLASS_SCORES_FILE,
    Copy,
    Environment,
    FixedSeed,
    FurtherExport,
    Link,
    Option,
    Remark,
    Replace,
    Run,
    Scores,
    Step,
)
from features.utils.process.start_method import SITE_CODE, SITE_FILE
from features.utils.text.formatting import printable
from features.utils.text.quoting import quote_shell

# A table with another suffix than the export's lists, so that the next export does not take it for a stray one.
CLASS_TABLE_SUFFIX = ".tsv"
_NAME_COMMAND = "    missing+=$'\\n  '"
_SPECIAL_IN_DOUBLE_QUOTES = re.compile(r"""["$`\\!]""")

# sbatch runs a copy of the script, perhaps hours later, so it has absolute paths and checks that it is still current.
_START = """\
#!/usr/bin/env bash
# Runs {name} on this export. Start it with bash or sbatch, in a Python environment with the packages that it imports.
# Each start works in a new copy of the code: {folder}.1, {folder}.2, ... There, `git diff` shows the edits.
set -e
trap 'exit 130' INT  # some trainers catch Ctrl-C and test what they have
exec < /dev/null
code={code}
script={script}
fail() {{ printf '%s\\n' "$1" >&2; exit 1; }}
replace() {{  # FILE OLD NEW
    local LC_ALL=C text=
    IFS= read -r -d '' text < "$1" || true
    [[ $text == *"$2"* ]] || fail "$PWD/$1 has no: $2"
    text=${{text//"$2"/"$3"}}
    printf %s "$text" > "$1"
}}
[ $# = 0 ] || fail "This script takes no arguments; edit it instead."
grep -qs {version} "$script" || fail "This script is from an earlier export; run $script, or export again."
"""
# Several jobs may start at once, so only a complete clone gets the checkout's name, and mkdir decides each number.
_NEW_COPY = """
# Get the code, unless it is there, and make a new copy.
if [ ! -e "$code" ]; then
    download=$(mktemp -d "$code-XXXXXX")
    git clone {url} "$download/{folder}" && mv "$download/{folder}" "${{code%/*}}/" || true
    rm -rf "$download"
fi
git -C "$code" cat-file -e {commit} || fail "$code must be a clone of {url} with the commit {commit}."
number=1
until mkdir "$code.$number" 2> /dev/null; do
    [ -e "$code.$number" ] || fail "Cannot create $code.$number; check its disk and permissions."
    number=$((number + 1))
done
git clone --quiet --no-checkout "$code" "$code.$number"
cd "$code.$number"
git checkout --quiet {commit}
echo "Working in $PWD"
export MPLBACKEND=Agg  # plots must not open a window
"""
_FORK_WORKERS = f"""
# From Python 3.14 on, a loader's workers would miss the program's settings, and each need a copy of the dataset.
mkdir .git/python
cat > .git/python/{SITE_FILE} << 'END'
{SITE_CODE}END
export PYTHONPATH="$PWD/.git/python${{PYTHONPATH:+:$PYTHONPATH}}"
"""
# The trainer's environment may have Python 3.5. `np.savez` would reject a video that is named `file`.
_SPLIT_ROW = """\
import csv, io, sys, zipfile
import numpy as np
row, first = np.load({path!a}).ravel(), {first}
order = list(csv.reader(open("order.csv", encoding="utf-8", newline="")))[1:]
ends = np.cumsum([int(frames) - first for _, frames in order])
if ends[-1] != len(row):
    sys.exit("{path} has %d scores, but order.csv needs %d" % (len(row), ends[-1]))
videos = [(name[name.startswith("'"):], part) for (name, _), part in zip(order, np.split(row, ends[:-1]))]"""
_ADD_ZEROS = "videos += [(name, np.zeros(frames)) for name, frames in {zeros!a}]"
_SAVE_ARCHIVE = """\
with zipfile.ZipFile("scores.npz", "w") as archive:
    for name, part in videos:
        file = io.BytesIO()
        np.save(file, np.append(np.full(first, np.nan), part))
        archive.writestr(name + ".npy", file.getvalue())"""
_SAVE_CLASS_TABLE = """\
names = [name for name, frames in order for _ in range(int(frames) // {clip})]  # one row per clip
table = np.column_stack([row[::{clip}], np.load({path!a})]).tolist()
with open("scores{suffix}", "w", encoding="utf-8", newline="") as file:
    writer = csv.writer(file, delimiter="\\t")
    writer.writerow({header!a})
    writer.writerows([name] + values for name, values in zip(names, table))"""


def script_text(script: Script) -> str:
    """Return the script. It does not depend on which further exports have run, so those leave it as it is."""
    if script.obstacle:
        return f"#!/usr/bin/env bash\nprintf '%s\\n' {_quote(script.obstacle)} >&2\nexit 1\n"

    body = _FORK_WORKERS + _join(_format_steps(script))
    conditions = [each.condition(script.code.parent) for step in script.select(FurtherExport) for each in step.expected]
    start = _START.format(
        name=script.name,
        folder=script.code.name,
        code=_quote(script.code),
        script=_quote(script.path),
        version=hashlib.sha256(f"{script.commit}{conditions}{body}".encode()).hexdigest()[:16],
    )
    new_copy = _NEW_COPY.format(url=script.url, folder=script.code.name, commit=script.commit)
    return start + _join(_check_further_exports(script)) + new_copy + body


def is_same_script(first: bytes, second: bytes) -> bool:
    """Compare two scripts, apart from the commands that they advise. Other words may select the same run."""
    advice = re.compile(rb"(?m)^%s.*" % re.escape(_NAME_COMMAND.encode()))
    return advice.sub(b"", first) == advice.sub(b"", second)


def _check_further_exports(script: Script) -> list[str]:
    lines = []
    for step in script.select(FurtherExport):
        condition = " && ".join(each.condition(script.code.parent) for each in step.expected)
        command = _quote(step.command(script.options))
        if step.replaces:
            command += f'"$([ ! -e {_quote(step.replaces)} ] || echo " --replace")"'
        lines += [f"{{ {condition}; }} 2> /dev/null ||", f"{_NAME_COMMAND}{command}"]
    if not lines:
        return []

    stop = """[ -z "$missing" ] || fail "First export what else it reads, in your project's folder:$missing\""""
    return _section("It reads the files of several exports", ['cd "${code%/*}"', "missing=", *lines, stop])


def _format_steps(script: Script) -> Iterator[str]:
    for scores in script.select(Scores):
        if scores.order:
            yield f"cp {_quote(scores.order)} order.csv  # the order of its scores, which a later export may change"

    options: list[str] = []
    for step in script.steps:
        if isinstance(step, Option) and step.value != step.default:
            options += [step.name, _quote(step.value)]
        elif isinstance(step, Run):
            command = " ".join([step.command, *options, step.last_words]).rstrip()
            yield from _section(step.purpose, [f"(cd {_quote(step.folder)} && {command})" if step.folder else command])
            options = []
        else:
            yield from _format_step(step, script.code)


def _format_step(step: Step, code: Path) -> list[str]:
    match step:
        case Copy(files):
            copies = [f"cp {_quote(os.path.relpath(file, code))} {_quote(target)}" for file, target in files.items()]
            return _section("It reads these files under fixed names", copies)
        case Link(folder, target, displaces):
            move = [f"mv {_quote(target)} {_quote(f'{target}.original')}"] if displaces else []
            link = f"ln -s {_quote(folder)} {_quote(target)}"
            return _section(f"It reads the folder {target}", [*move, link])
        case Replace():
            return _section(step.reason, _replacements(step))
        case Environment(reason, name, value):
            return _section(reason, [f"export {name}={_quote(value)}"])
        case FixedSeed(file, prefix, int(value)):
            edit = f'replace {_quote(file)} {_quote(f"{prefix}{value}")} {_quote(prefix)}"$seed"'
            return _section("It fixes its seed. For another in each copy, write seed=$number", [f"seed={value}", edit])
        case Remark(text):
            return ["", f"echo {_quote(f'Note: {text}')}"]
        case Scores():
            return [*_section("Save each video's scores under its name", _collect_scores(step)), *_publish(step)]
    return []


def _replacements(step: Replace) -> list[str]:
    files = [step.files] if isinstance(step.files, str) else step.files
    edits = [(file, old, new) for file in files for old, new in step.texts.items() if old != new]
    return [" ".join(["replace", *map(_quote, edit)]) for edit in edits]


def _collect_scores(scores: Scores) -> list[str]:
    if scores.order is None:
        return [f"python -m zipfile -c scores.npz {_quote(scores.path)}*.npy"]

    program = [_SPLIT_ROW.format(path=scores.path, first=scores.first)]
    if scores.zeros:
        program.append(_ADD_ZEROS.format(zeros=list(scores.zeros.items())))
    program.append(_SAVE_ARCHIVE)
    if scores.classes:
        header = ["video", "score", *scores.classes]
        program.append(
            _SAVE_CLASS_TABLE.format(clip=CLIP_FRAMES, path=CLASS_SCORES_FILE, suffix=CLASS_TABLE_SUFFIX, header=header)
        )
    is_saved = f'[ -e {_quote(scores.path)} ] || fail "It has saved no scores; train it at least until its first test."'
    return [is_saved, "python - << 'END'", *program, "END"]


def _publish(scores: Scores) -> list[str]:
    commands = []
    for suffix in (".npz", CLASS_TABLE_SUFFIX) if scores.classes else (".npz",):
        commands += [
            f"cp scores{suffix} latest{suffix}",
            f'mv latest{suffix} "$code{suffix}"',
            f'echo "The scores are in $code{suffix}, and in $PWD/scores{suffix}"',
        ]
    return _section("Replace the latest scores in one step, since a run may be reading them", commands)


def _section(comment: str, commands: Sequence[str]) -> list[str]:
    return ["", f"# {printable(comment)}.", *commands] if commands else []


def _join(lines: Iterable[str]) -> str:
    return "".join(f"{line}\n" for line in lines)


def _quote(value: object) -> str:
    """Quote one word. Python code is easier to read in double quotes, where nothing in it is special."""
    text = str(value)
    if "'" in text and printable(text) == text and not _SPECIAL_IN_DOUBLE_QUOTES.search(text):
        return f'"{text}"'
    return quote_shell(text)
