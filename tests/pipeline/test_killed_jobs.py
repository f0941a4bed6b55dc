"""A job that is killed, as for lack of memory, is explained."""

import logging
import re
from pathlib import Path
from subprocess import CalledProcessError

import pytest

from features.pipeline._snakemake.job_errors import _explain
from features.pipeline.job_logging import logged_errors
from features.pipeline.launcher import _failure_message
from tests.support.workflow import snakemake


@pytest.mark.integration
def test_snakemake_and_the_launcher_name_rule_videos_signal_remedy_and_log(lab):
    (lab.folder / "idea.py").write_text("import os\n\ndef embed(clips):\n    os.kill(os.getpid(), 9)\n")
    asked = {"features": {"clips": {"backend": "idea.py:embed", "length": 4}}, "models": []}
    result = snakemake(lab, "--cores", "1", asked=asked)
    (plan,) = (lab.folder / "work/plans").glob("2*")
    assert result.returncode == 1
    for message in (result.stderr, _failure_message(plan)):
        found = re.search(r"the clips job for t\w+/.* failed: .*SIGKILL.*shorter clips.* \(log: (.*)\)", message)
        assert found and "SIGKILL" in (lab.folder / found[1]).read_text(), message


def explain(folder: Path, **facts):
    """Pass on Snakemake's record of a failed job, and return the errors in the job's log."""
    logs = [folder / "flow-raft/0.log", folder / "7.log"]
    record = {"event": "job_error", "log": logs, "aux": {}, "rule_name": "flow-raft_batch", **facts}
    assert _explain(folder, logging.makeLogRecord(record))
    return "\n".join(logged_errors(logs[0]))


@pytest.mark.parametrize(
    ("status", "expected"),
    [(-9, "SIGKILL.*size: 480"), (137, "SIGKILL"), (139, "SIGSEGV"), (1, "^$"), (130, "^$"), (-2, "^$"), (255, "^$")],
)
def test_a_signal_is_recognised_through_a_shell_but_ctrl_c_is_no_failure(tmp_path, status, expected):
    try:
        raise CalledProcessError(status, "python")
    except CalledProcessError:
        assert re.search(expected, explain(tmp_path))


def test_a_job_that_slurm_kills_gets_its_reason_once(tmp_path):
    (tmp_path / "7.log").write_text("slurmstepd: error: Detected 1 oom-kill event(s) in StepId=7.0\n")
    facts = {"aux": {"external_jobid": "7"}, "rule_msg": "SLURM job 7 ended with state OUT_OF_MEMORY. For further ..."}
    reason = explain(tmp_path, **facts)
    assert "OUT_OF_MEMORY; Detected 1 oom-kill" in reason and "--set-resources flow-raft_batch:mem_mb=" in reason
    assert explain(tmp_path, **facts) == reason


@pytest.mark.parametrize(
    ("state", "output", "advice"),
    [
        (
            "FAILED",
            "srun: error: a\nsrun: error: b\nsrun: error: c\nsrun: fatal: Could not establish a source",
            "7.log",
        ),
        ("FAILED", "Traceback\nPermissionError: [Errno 13] Permission denied: '/home/.cache'", "7.log"),
        ("NODE_FAIL", "slurmstepd: error: JOB 7 CANCELLED DUE TO NODE FAILURE", "7.log"),
        ("TIMEOUT", "slurmstepd: error: JOB 7 CANCELLED DUE TO TIME LIMIT", "flow-raft_batch:runtime=MINUTES"),
        ("FAILED", "slurmstepd: error: Exceeded job memory limit", "flow-raft_batch:mem_mb=N"),
    ],
)
def test_the_last_error_is_quoted_and_only_a_resource_that_ran_out_is_advised(tmp_path, state, output, advice):
    (tmp_path / "7.log").write_text(output)
    reason = explain(tmp_path, aux={"external_jobid": "7"}, rule_msg=f"SLURM job 7 ended with state {state}. ")
    assert output.rpartition(": ")[2] in reason and reason.endswith(advice)
