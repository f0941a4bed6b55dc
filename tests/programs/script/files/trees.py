"""Random trees of files, and all that a test script can see of one. A script imports a copy of this module."""

import os
import random
import shutil
import stat
from pathlib import Path

NAMES = ("epoch_9", "epoch_12", "a b", "é.pt", ".hidden", "long" * 40, "latest", "-x")
TRACKED = ("saved/step_9000.npy", "saved/notes.txt", "words.txt")


def grow(roots, seed):
    """Add, change and delete files, folders and links under `roots`, as a training might."""
    generator = random.Random(seed)
    for _ in range(generator.randrange(20, 60)):
        paths = [path for path in list_paths(roots) if path.suffix != ".py"]
        folders = [path for path in paths if path.is_dir() and not path.is_symlink()]
        files = [path for path in paths if path.is_file() and not path.is_symlink()]
        new = generator.choice(folders) / generator.choice(NAMES)
        old = generator.choice(paths)
        action = generator.choice(
            ["file", "file", "folder", "link", "absolute link", "hard link", "mode", "time", "delete"]
        )
        if action == "delete" and old not in roots:
            shutil.rmtree(old) if old in folders else old.unlink()
        elif action == "mode" and not old.is_symlink():
            old.chmod(generator.choice([0o700, 0o755, 0o750] if old in folders else [0o600, 0o755, 0o444, 0o664]))
        elif action == "time":
            os.utime(old, ns=(0, generator.randrange(2 * 10**18)), follow_symlinks=False)
        elif not os.path.lexists(new):
            _create(action, new, old, generator.choice(files or [None]), generator)

    for path in list_paths(roots):  # deletions may have led links into a loop, or through a file
        try:
            os.path.realpath(path, strict=os.path.ALLOW_MISSING)
        except OSError:
            path.unlink()


def _create(action, path, target, file, generator):
    if action == "folder":
        path.mkdir()
    elif action == "hard link" and file:
        path.hardlink_to(file)
    elif action.endswith("link") and target.name != "code":  # Python could import from that
        path.symlink_to(target if action == "absolute link" else os.path.relpath(target, path.parent))
    else:
        path.write_bytes(generator.randbytes(generator.choice([0, 1, 512, 70_000])))


def list_paths(roots):
    inner = (parent / name for root in roots for parent, folders, names in root.walk() for name in folders + names)
    return sorted(path for path in (*roots, *inner) if "__pycache__" not in path.parts)


def observe(roots):
    """Return name -> type and permissions, modification time, and the content or the link's target."""
    top = roots[0].parent
    seen = {}
    for path in list_paths(roots):
        status = path.lstat()
        if path.is_symlink():
            content = os.path.relpath(os.path.normpath(path.parent / path.readlink()), top)
        else:
            content = path.read_bytes().hex() if path.is_file() else ""
        seen[str(path.relative_to(top))] = [stat.filemode(status.st_mode), status.st_mtime_ns, content]
    return seen


def write_tracked(code: Path):
    for name in TRACKED:
        (code / name).parent.mkdir(parents=True, exist_ok=True)
        (code / name).write_text(name)
