"""Keeping paths as text in the shell commands that start a job.

Snakemake quotes most paths with `repr`, and that of Python not at all. A shell reads `repr` differently: it keeps both
of a doubled backslash, and runs `$(...)` in a name with an apostrophe, which gets double quotes.
"""

import os
import re
import shlex
import sys
from collections.abc import Callable
from functools import cache
from typing import Any

_GENERIC_PLUGIN = "snakemake_executor_plugin_cluster_generic"
_JOBSTEP_PLUGIN = "snakemake_executor_plugin_slurm_jobstep"
_PREFIX_OPTION = re.compile(r" --(?:shadow|conda|apptainer)-prefix '?[^ ']+")


@cache
def quote_job_commands() -> None:
    """Patch Snakemake and its executors, once. A SLURM job needs this too, since it builds a command for `srun`."""
    from snakemake.executors import local
    from snakemake.script import PythonScript
    from snakemake_interface_executor_plugins import utils
    from snakemake_interface_executor_plugins.executors.real import RealExecutor
    from snakemake_interface_executor_plugins.executors.remote import RemoteExecutor

    _wrap(utils, "format_cli_value", _format_value)
    _wrap(RealExecutor, "get_envvar_declarations", _declare_variables)
    _wrap(PythonScript, "_execute_cmd", _execute_script)
    _wrap(local.Executor, "get_python_executable", _quote_python)
    _wrap(RemoteExecutor, "get_python_executable", _quote_python)

    # Snakemake has imported a plugin that it uses.
    if jobstep := sys.modules.get(_JOBSTEP_PLUGIN):
        _wrap(jobstep.Executor, "get_python_executable", _quote_python)
    if generic := sys.modules.get(_GENERIC_PLUGIN):
        for name in ("get_jobscript", "get_jobfinished_marker", "get_jobfailed_marker"):
            _wrap(generic.Executor, name, _as_shell_path)


def escape_for_wrap(command: str, precommand: str) -> str:
    """Escape a job's command for `sbatch --wrap="..."`, except for double quotes, which the SLURM plugin escapes.

    The user's `precommand` is shell code, and is left alone. The variables in an option such as `--shadow-prefix` get
    the values of this host, as they would from the plugin's shell.
    """
    command = _PREFIX_OPTION.sub(lambda option: os.path.expandvars(option[0]), command)
    parts = command.split(precommand, 1) if precommand else [command]
    return precommand.join(re.sub(r"[\\$`]", r"\\\g<0>", part) for part in parts)


class _ShellPath(str):
    """A path that `cluster-generic` opens, but also gives to a shell: with `repr`, or formatted into double quotes."""

    __slots__ = ()

    def __repr__(self) -> str:
        return shlex.quote(str(self))

    def __format__(self, _: str) -> str:
        return re.sub(r'[\\$`"]', r"\\\g<0>", self)


def _wrap(owner: Any, name: str, replacement: Callable[..., Any]) -> None:
    """Replace a function or method by one that gets the original as its first argument.

    If a later Snakemake lacks it, runs still start; `tests/slurm/test_folder_names.py` shows whether names stay text.
    """
    if original := getattr(owner, name, None):
        setattr(owner, name, lambda *arguments, **options: replacement(original, *arguments, **options))


def _format_value(original: Callable[..., str], value: Any, quote: bool = False, base64_encode: bool = False) -> str:
    if isinstance(value, str) and quote and not base64_encode:
        return _single_quote(value)
    return original(value, quote=quote, base64_encode=base64_encode)


def _single_quote(text: str) -> str:
    """Quote even a plain word, as Snakemake does. A site's submit script may parse the command."""
    return "'" + text.replace("'", "'\"'\"'") + "'"


def _declare_variables(original: Callable[[Any], str], executor: Any) -> str:
    if not original(executor):
        return ""
    assignments = (f"{name}={_single_quote(value)}" for name, value in executor.envvars().items())
    return f"export {' '.join(assignments)} &&"


def _execute_script(original: Callable[..., Any], script: Any, command: str, **options: Any) -> Any:
    return original(script, command.replace("{py_exec}", "{py_exec:q}"), **options)


def _quote_python(original: Callable[[Any], str], executor: Any) -> str:
    return shlex.quote(original(executor))


def _as_shell_path(original: Callable[[Any, Any], str], executor: Any, job: Any) -> str:
    return _ShellPath(original(executor, job))
