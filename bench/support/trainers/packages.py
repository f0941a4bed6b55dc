"""Limits a process to a trainer's packages, so that the benchmark fails if the plan would leave out one."""

import importlib
import shutil
import sys
from collections.abc import Iterable
from importlib.metadata import distribution, distributions, packages_distributions
from pathlib import Path

from packaging.requirements import Requirement

from features.programs.packages import PIP_NAMES


def link_packages(modules: Iterable[str], folder: Path) -> None:
    """Fill a folder with links to what pip would install for these modules."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    owners = packages_distributions()
    pending = [Requirement(name) for module in modules for name in _distributions_of(module, owners)]
    seen = set()
    while pending:
        requirement = pending.pop()
        if requirement not in seen:
            seen.add(requirement)
            _link_files(requirement.name, folder)
            pending += _requirements_of(requirement)


def _distributions_of(module: str, owners: dict[str, list[str]]) -> list[str]:
    """Return the one that the plan names. We may have another build instead, as of OpenCV."""
    name = PIP_NAMES.get(module, module)
    return [name] if any(distributions(name=name)) else owners[module]


def _requirements_of(package: Requirement) -> list[Requirement]:
    requirements = map(Requirement, distribution(package.name).requires or ())
    cases = [{"extra": extra} for extra in ("", *package.extras)]
    return [each for each in requirements if not each.marker or any(map(each.marker.evaluate, cases))]


def _link_files(name: str, folder: Path) -> None:
    package = distribution(name)
    for entry in {file.parts[0] for file in package.files or ()} - {"..", "__pycache__"}:
        if not (folder / entry).is_symlink():
            (folder / entry).symlink_to(str(package.locate_file(entry)))


def use_only_packages(folder: Path) -> None:
    """Replace the folders of installed packages by this one, and forget the modules that it lacks."""
    sites = [entry for entry in sys.path if any(Path(entry).glob("*.dist-info"))]
    sys.path[:] = [*(entry for entry in sys.path if entry not in sites), str(folder)]
    importlib.invalidate_caches()

    installed = {path.stem for site in sites for path in Path(site).iterdir()}
    absent = installed - {path.stem for path in folder.iterdir()}
    for name in [name for name in sys.modules if name.partition(".")[0] in absent]:
        del sys.modules[name]
