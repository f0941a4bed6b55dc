"""What a caller's signal handler raises reaches the caller, and is never taken for damage."""

import gc
import signal
import threading
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from features.errors import SourceError, Transient
from features.extract.array_cache import ArrayCache
from features.store.commit import Disk, as_store_error, new_file, replacing_file
from features.store.leases import acquire_lease
from features.user_code.modules import forget_installed, is_installed
from features.utils.files.atomic import write_text
from features.utils.process.interrupts import entering_safely
from features.utils.process.signal_errors import call_until_signal_error
from features.utils.readers.safe_read import read_each, reading
from features.video.image_folders.images import read_image, read_image_header
from features.video.scan_cache.scan_log import ScanLog
from features.video.source import source_digest
from tests.support.interruptions import TimeLimitError, call_with_signal, list_points, raising_on_signal

send = partial(signal.raise_signal, signal.SIGUSR1)
call_guarded = partial(call_until_signal_error, is_foreign=lambda frame: False)


def raise_limit(*_):
    raise TimeLimitError


def without_arguments(number, frame):
    del number, frame
    raise TimeLimitError


def only_once(number, frame):
    signal.signal(number, signal.SIG_IGN)
    raise_limit()


class Handler:
    def __call__(self, number, frame):
        raise TimeLimitError


@pytest.fixture(autouse=True)
def handler():
    previous = signal.signal(signal.SIGUSR1, raise_limit)
    yield
    signal.signal(signal.SIGUSR1, previous)


@pytest.mark.parametrize("form", [raise_limit, without_arguments, only_once, Handler(), partial(raise_limit, 1)])
def test_a_reader_passes_the_exception_of_any_form_of_handler(form, tmp_path):
    signal.signal(signal.SIGUSR1, form)
    with pytest.raises(TimeLimitError), reading(tmp_path, "file"):
        send()


@pytest.mark.parametrize("replacement", [ValueError, Transient])
def test_a_reader_finds_the_exception_that_another_has_replaced(replacement, tmp_path):
    with pytest.raises(TimeLimitError), reading(tmp_path, "file"):
        try:
            send()
        except TimeLimitError:
            raise replacement("not a zip file") from None


def test_damage_is_still_reported_while_the_caller_handles_a_time_limit(tmp_path):
    def read():
        with reading(tmp_path, "file"):
            raise TimeLimitError  # the same class, but from the parser

    try:
        send()
    except TimeLimitError:
        with pytest.raises(SourceError, match="is damaged"):
            read()
    else:
        pytest.fail("no signal")


def write_nothing(path):
    with as_store_error(path):
        path.read_bytes()


@pytest.mark.parametrize("kind", [TimeoutError, TimeLimitError])
@pytest.mark.parametrize(
    ("work", "function"),
    [
        (read_image, "load"),
        (read_image_header, "getexif"),
        (source_digest, "_file_digest"),
        (write_nothing, "read_bytes"),
        (lambda path: list(read_each([path], Path.read_bytes)), "read_bytes"),
    ],
)
def test_no_verdict_replaces_a_time_limit(work, function, kind, tmp_path):
    Image.new("RGB", (4, 3)).save(tmp_path / "a.png")
    call = partial(work, tmp_path / "a.png")
    call()
    point = next(number for number, point in enumerate(list_points(call)) if point.startswith(f"{function} "))
    with raising_on_signal(kind) as expire, pytest.raises(kind):
        call_with_signal(call, point, expire)


def test_a_time_limit_does_not_make_an_installed_package_the_users_own(tmp_path):
    write_text(tmp_path / "tool-1.dist-info/RECORD", "tool.py,,\n")
    call = partial(is_installed, tmp_path / "tool.py")
    call()
    for function in ("glob", "read_text"):
        forget_installed()
        point = next(number for number, point in enumerate(list_points(call)) if point.startswith(f"{function} "))
        forget_installed()
        with raising_on_signal(TimeoutError) as expire, pytest.raises(TimeoutError):
            call_with_signal(call, point, expire)
        assert call()


def write_with(opener, path):
    with opener(Disk(), path) as file:
        file.write(b"a")


@pytest.mark.parametrize(
    "write",
    [
        partial(write_with, new_file),
        partial(write_with, replacing_file),
        lambda path: write_text(path, "a"),
        lambda path: ScanLog(path.parent / "sources").append({"problem": "a"}),
    ],
)
def test_nothing_is_written_after_a_dropped_time_limit(write, tmp_path):
    def work():
        with suppress(TimeLimitError):
            send()
        with suppress(TimeLimitError):
            write(tmp_path / "file")

    with pytest.raises(TimeLimitError):
        call_guarded(work)
    assert not [*tmp_path.iterdir()] and signal.getsignal(signal.SIGUSR1) is raise_limit

    call_guarded(partial(write, tmp_path / "file"))
    assert [*tmp_path.iterdir()]


def test_a_time_limit_does_not_stop_other_threads(tmp_path):
    def work():
        with suppress(TimeLimitError):
            send()
        thread = threading.Thread(target=write_text, args=(tmp_path / "file", "a"))
        thread.start()
        thread.join()

    with pytest.raises(TimeLimitError):
        call_guarded(work)
    assert (tmp_path / "file").read_text() == "a"


def interrupt_everywhere(work, check, step=1):
    """Interrupt at every point, and keep each traceback, as a notebook does."""
    work()
    kept = []
    gc.disable()  # a signal could land in the finalizer of an earlier call's generator
    try:
        for point in range(0, len(list_points(work)), step):
            try:
                call_with_signal(work, point, send)
            except TimeLimitError as error:
                kept.append(error)
            check()
    finally:
        gc.enable()
    assert kept


@pytest.mark.integration
def test_no_signal_leaves_a_setting_half_changed():
    settings = []

    @contextmanager
    def changed():
        settings.extend("a")
        settings.extend("b")
        try:
            yield
        finally:
            settings.pop()
            settings.pop()

    def work():
        with entering_safely(changed()):
            assert settings == ["a", "b"]

    def check():
        assert not settings and signal.getsignal(signal.SIGUSR1) is raise_limit

    interrupt_everywhere(partial(call_guarded, work), check)


@pytest.mark.integration
def test_no_signal_leaves_a_lease_behind(tmp_path):
    def work():
        with acquire_lease(tmp_path, "a") as is_acquired:
            assert is_acquired

    def check():
        assert not (tmp_path / "leases/a").exists()

    interrupt_everywhere(partial(call_guarded, work), check, step=7)


def test_no_signal_leaves_the_cache_of_bags_locked():
    cache = ArrayCache(1, None)
    cache.put(0, np.ones(2))

    def check():
        thread = threading.Thread(target=cache.get, args=[0], daemon=True)
        thread.start()
        thread.join(10)
        assert not thread.is_alive()

    interrupt_everywhere(partial(cache.get, 0), check)
    assert cache.get(0).tolist() == [1, 1]
