"""Telling a failure in the user's file or plug-in from one in this package."""

import traceback
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from types import FrameType
from typing import Any

from features.errors import Transient, UserCodeError
from features.registry import plugin_packages
from features.user_code.running.loader import ProgramLoader


class FailedInUserCode(Transient):
    """A video lacks a feature because the user's code failed. The video is not at fault, so no store records this."""


def user_code_error(error: BaseException, files: Mapping[str, str], where: str) -> UserCodeError:
    """Describe an exception by its innermost line in `files` (path -> title), or else by `where`."""
    frames = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    places = [f"{files[file]}, line {line}" for file, line in frames if file in files]
    return UserCodeError(f"{': '.join(filter(None, [type(error).__name__, str(error)]))} ({[where, *places][-1]})")


def plugin_error(error: BaseException) -> UserCodeError | None:
    """Describe an exception that passed through an installed plug-in; None if it did not."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__) if _is_in_plugin(frame)]
    files = {frame.f_code.co_filename: Path(frame.f_code.co_filename).name for frame in frames}
    if not files:
        return None
    failure = user_code_error(error, files, "")
    failure.__cause__ = error
    return failure


def original_traceback(error: UserCodeError) -> str:
    """Format the traceback of the user's exception for the log; "" if the failure was not an exception."""
    return "".join(traceback.format_exception(error.__cause__)).rstrip() if error.__cause__ else ""


def call_users_function(function: Callable[..., Any], arguments: Sequence[Any], keywords: Mapping[str, Any]) -> Any:
    """Call a function in a frame that `runs_foreign_code` recognises, wherever the function was defined."""
    return function(*arguments, **keywords)


def runs_foreign_code(frame: FrameType) -> bool:
    """Return whether a frame calls the user's function, runs one of their modules, or is a plug-in's."""
    return frame.f_code in (call_users_function.__code__, ProgramLoader.exec_module.__code__) or _is_in_plugin(frame)


def _is_in_plugin(frame: FrameType) -> bool:
    return str(frame.f_globals.get("__name__")).partition(".")[0] in plugin_packages()
