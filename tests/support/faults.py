"""Fault injection: fail each file operation of a command in turn, as a network file system may."""

import io
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from itertools import count
from pathlib import Path

import pytest


class Fault:
    """Fails the operation with this `number`, and with `lasting` all later ones. `path` is the first one's file."""

    def __init__(self, number: int, code: int, lasting: bool = False) -> None:
        self.path = ""
        self._number = number
        self._code = code
        self._lasting = lasting
        self._operations = count()

    def check(self, path: str, is_named: bool = False) -> None:
        """Count an operation, and raise if it must fail. The error of one on a descriptor names no file."""
        if next(self._operations) == self._number or (self.path and self._lasting):
            self.path = self.path or path
            raise OSError(self._code, os.strerror(self._code), path if is_named else None)

    def file_class(self) -> type[io.FileIO]:
        """Return a raw file class whose reads count as operations."""
        check = self.check

        class FailingFile(io.FileIO):
            def read(self, size=-1):
                check(self.name)
                return super().read(size)

            def readinto(self, buffer):
                check(self.name)
                return super().readinto(buffer)

            def readall(self):
                check(self.name)
                return super().readall()

        return FailingFile

    @contextmanager
    def below(self, folder: Path) -> Iterator[None]:
        """Count each look-up, listing, opening and read in a folder."""
        descriptors: dict[int, str] = {}
        real_open, real_os_open, real_pread = io.open, os.open, os.pread

        def check_path(path) -> str:
            name = "" if isinstance(path, int) else str(Path(os.fsdecode(path)).absolute())
            if not f"{name}/".startswith(f"{folder}/"):
                return ""
            self.check(name, is_named=True)
            return name

        def call(function: Callable, path=".", **options):
            check_path(path)
            return function(path, **options)

        def open_file(path, mode="r", buffering=-1, *text_options, **options):
            if mode not in ("r", "rb") or not (name := check_path(path)):
                return real_open(path, mode, buffering, *text_options, **options)
            file = io.BufferedReader(self.file_class()(name))
            return file if mode == "rb" else io.TextIOWrapper(file, *text_options, **options)

        def open_descriptor(path, *arguments, **options):
            name = check_path(path)
            descriptor = real_os_open(path, *arguments, **options)
            descriptors[descriptor] = name
            return descriptor

        def pread(descriptor, size, offset):
            if name := descriptors.get(descriptor):
                self.check(name)
            return real_pread(descriptor, size, offset)

        with pytest.MonkeyPatch.context() as patch:
            for name in ("stat", "scandir", "listdir"):
                patch.setattr(os, name, partial(call, getattr(os, name)))
            patch.setattr(os, "open", open_descriptor)
            patch.setattr(os, "pread", pread)
            patch.setattr(io, "open", open_file)
            # As in Python itself, these ignore every error.
            patch.setattr(Path, "exists", lambda path, **_: os.path.exists(path))  # noqa: PTH110
            patch.setattr(Path, "is_file", lambda path, **_: os.path.isfile(path))  # noqa: PTH113
            yield


def each_fault(code: int, lasting: bool = False) -> Iterator[Fault]:
    """Yield a fault for the first operation, the second and so on. The last one is never reached."""
    for number in count():
        fault = Fault(number, code, lasting)
        yield fault
        if not fault.path:
            assert number, "no operation was intercepted"
            return
