"""Runs an export's whole script on a mock of its repository, whose programs only save given arrays."""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import numpy as np


def commit_all(folder):
    identity = "-c user.name=test -c user.email=test@example.org"
    command = f"git init -q && git add . && git {identity} commit -qm start && git tag start"
    subprocess.run(["sh", "-c", command], cwd=folder, check=True)


def write_checkout(script):
    """Create the checkout, with each text that the script replaces and each folder that it copies or links to."""
    text = script.read_text()
    code = script.with_name(script.stem.removeprefix("run-"))
    contents = {"README": ""}
    for line in re.findall(r"(?m)^(?:replace |cp '?\.\./|mv \S+ \S+\.original).*", text):
        command, first, second, *_ = shlex.split(line)
        name = {"replace": first, "cp": second, "mv": f"{first}/README"}[command]
        contents[name] = contents.get(name, "") + f"{second}\n"
    for name, content in contents.items():
        (code / name).parent.mkdir(parents=True, exist_ok=True)
        (code / name).write_text(content)
    commit_all(code)


def start(script, *arguments, programs=()):
    """Run a script from another folder, without our package's environment variables."""
    path = os.pathsep.join(map(str, [*programs, Path(sys.executable).parent, os.environ["PATH"]]))
    command = [Path(script).absolute(), *arguments]
    return subprocess.run(command, cwd="/", env={"PATH": path}, capture_output=True, text=True, check=False)


def run_with_arrays(script, **arrays):
    """Run a script with a `python` that saves each array as NAME.npy, in place of any of the repository's programs."""
    script = Path(script).absolute()
    if not script.with_name(script.stem.removeprefix("run-")).exists():
        write_checkout(script)
    (mock := script.parent.with_name("mock")).mkdir(exist_ok=True)
    for name, array in arrays.items():
        np.save(mock / name, array)
    ours = f'[ "$1" = - ] && exec {shlex.quote(sys.executable)} -'
    (mock / "python").write_text(f"#!/bin/sh\n{ours}\ncp {shlex.quote(str(mock))}/*.npy .\n")
    (mock / "python").chmod(0o755)
    text = script.read_bytes()
    (mock / "script").write_bytes(text.replace(re.search(rb"checkout --quiet (\w+)", text)[1], b"start"))
    (mock / "script").chmod(0o755)
    return start(mock / "script", programs=[mock])
