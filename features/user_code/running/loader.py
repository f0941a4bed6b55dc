"""Running the user's files: exactly the source that was hashed, apart from the modules of the calling program."""

import importlib
import linecache
import sys
import threading
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import spec_from_file_location
from pathlib import Path
from types import ModuleType

from features.errors import ConfigError, UserCodeError
from features.user_code.import_path import inherited_path, job_scripts_last
from features.user_code.modules import Program, is_own

# `sys.modules` and the random generators are shared, so only one thread at a time runs the user's code.
USER_CODE_LOCK = threading.RLock()
_importing: list[str] = []


class ProgramLoader:
    """Gives a program the modules and the import path of a script of its own.

    Python chooses each file. One that was hashed runs from its parsed source, because bytecode caches and earlier
    imports may be out of date. `keyed` are further files whose content is in the key.
    """

    def __init__(self, program: Program, keyed: Collection[Path] = ()) -> None:
        self.program, self._keyed = program, keyed
        self._imported: dict[str, ModuleType] = {}
        self._sources = {module.path.resolve(): module for module in program.modules.values()}
        self._tops = {name.partition(".")[0] for name in (*program.modules, *program.binaries)}
        self._tops |= {top for top in program.foreign if _is_callers_own(top)}
        self._inherited = inherited_path()
        self._path = [*map(str, program.roots), *self._inherited, *map(str, program.fallbacks)]
        self._rejected: list[UserCodeError] = []
        importlib.invalidate_caches()

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        """Return the spec of one of the user's modules. Raises UserCodeError if the key does not cover its file."""
        top = name.partition(".")[0]
        planned = self.program.modules.get(name)
        if top in sys.stdlib_module_names and top not in self._tops:  # this package may need it while the code runs
            return None if path else self._find(name, self._inherited)
        spec = None if planned is self.program.entry else self._find(name, path and job_scripts_last(path))
        if planned and (planned is self.program.entry or (spec is None and self._holds_entry(planned.path))):
            spec = spec_from_file_location(name, planned.path)
        if not spec or not spec.has_location or not is_own(top, file := Path(str(spec.origin)).resolve()):
            return spec
        if file in self._sources:
            spec.loader = self  # type: ignore[assignment]
        elif file not in self._keyed and file != self.program.binaries.get(name, Path()).resolve():
            self._reject_unknown(name, file)
            return spec
        self._tops.add(top)
        return spec

    def _find(self, name: str, path: Sequence[str] | None) -> ModuleSpec | None:
        for finder in (finder for finder in sys.meta_path if not isinstance(finder, ProgramLoader)):
            top_level = finder is not PathFinder and "." not in name
            if hasattr(finder, "find_spec") and (spec := finder.find_spec(name, None if top_level else path)):
                return spec
        return None

    def _holds_entry(self, file: Path) -> bool:
        """Return whether a module is the package of the entry, which need not be on the import path."""
        return file.name == "__init__.py" and self.program.entry.path.is_relative_to(file.parent)

    def _reject_unknown(self, name: str, file: Path) -> None:
        """Raise unless a library chose the module, as from its cache. That is treated like any file that it opens."""
        top, program = name.partition(".")[0], self.program
        beside = any(file.is_relative_to(root / top) or file == root / f"{top}.py" for root in program.roots)
        if planned := program.modules.get(name):
            problem = f"imports {name} from {file}, but the key covers {planned.path}"
        elif beside or top in self._tops or top in program.foreign:
            problem = f"loads {file} in a way that the key cannot follow"
        else:
            return
        advice = "write the import and its folder out, or add the folder to the option 'files'"
        self._rejected.append(UserCodeError(f"{program.entry.title} {problem}; {advice}"))
        raise self._rejected[-1]

    def create_module(self, spec: ModuleSpec) -> None:
        """Leave the creation of a module to Python."""

    def exec_module(self, module: ModuleType) -> None:
        """Run a module's source."""
        source = self._sources[Path(str(module.__file__)).resolve()]
        linecache.checkcache(str(source.path))
        exec(compile(source.tree, source.path, "exec", dont_inherit=True), vars(module))  # noqa: S102

    def import_entry(self) -> ModuleType:
        """Import the program's file. Call this inside `active`."""
        _importing.append(self.program.entry.title)
        try:
            return importlib.import_module(self.program.entry.name)
        finally:
            _importing.pop()

    @contextmanager
    def active(self) -> Iterator[None]:
        """Give the block the program's modules and import path, and restore the caller's afterwards.

        Raises UserCodeError if the block imported a module of the user's that the key does not cover.
        """
        with USER_CODE_LOCK:
            callers, path, bytecode = self._take_modules(), sys.path, sys.dont_write_bytecode
            sys.modules.update(self._imported)
            sys.meta_path.insert(0, self)
            # A cached file would hide an edit of the same length within the same second.
            sys.path, sys.dont_write_bytecode, self._rejected = self._path, True, []
            try:
                yield
                if self._rejected:  # the code has caught it
                    raise self._rejected[0]
            finally:
                sys.meta_path.remove(self)
                self._path, sys.path, sys.dont_write_bytecode = sys.path, path, bytecode
                self._imported = self._take_modules()
                sys.modules.update(callers)

    def modules(self) -> dict[str, ModuleType]:
        """Return the program's modules that have been imported."""
        imported = sys.modules if self in sys.meta_path else self._imported
        return {name: imported[name] for name in self.program.modules if name in imported}

    def _take_modules(self) -> dict[str, ModuleType]:
        tops = tuple(self._tops)  # a quick first test, since this runs twice for each video
        names = [name for name in list(sys.modules) if name.startswith(tops) and name.partition(".")[0] in tops]
        return {name: sys.modules.pop(name) for name in names}


def _is_callers_own(top: str) -> bool:
    """Return whether the calling program has imported a module of its own under this name."""
    file = getattr(sys.modules.get(top), "__file__", None)
    return top not in ("features", "__main__") and isinstance(file, str) and is_own(top, Path(file))


def reject_call_on_import(function: str) -> None:
    """Raise ConfigError if the user's file starts a computation while it is imported for one, which would never end."""
    if _importing:
        raise ConfigError(
            f'{_importing[-1]} calls {function} when it is imported; put that under if __name__ == "__main__":'
        )
