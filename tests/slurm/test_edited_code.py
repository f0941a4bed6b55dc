"""A script's seeds run the code of the run's start, with a mock `sbatch` that edits it before each job."""

import shlex
from pathlib import Path

import pytest

from tests.programs.project import OWN, project
from tests.support.mock_site import install_site
from tests.support.paths import PROJECT
from tests.support.schedulers import SRUN, write_program
from tests.support.workflow import snakemake

__all__ = ["project"]

SBATCH = """
echo 'raise SystemExit("an unfinished edit")' >> {script}
for last; do :; done
echo job >> {jobs}
number=$(wc -l < {jobs})
if sh -c "${{last#--wrap=}}" < /dev/null >> {jobs}.log 2>&1; then state=COMPLETED; else state=FAILED; fi
echo "$number|$state|None" >> {jobs}.states
echo $number
"""


@pytest.mark.integration
@pytest.mark.slow
def test_six_seeds_finish_although_the_code_is_edited_while_they_wait(project, tmp_path, monkeypatch):
    project.run(models=[])
    script = Path(OWN["code"], "main.py").absolute()
    (programs := tmp_path / "bin").mkdir()
    jobs = shlex.quote(str(programs / "jobs"))
    install_site(programs, "", accept=SBATCH.format(script=shlex.quote(str(script)), jobs=jobs))
    write_program(programs / "srun", SRUN)
    write_program(programs / "squeue", f"cat {jobs}.states")
    monkeypatch.setenv("PATH", str(programs), prepend=":")
    monkeypatch.setenv("PYTHONPATH", str(PROJECT))

    options = ["--executor=slurm", "--jobs=6", "--retries=0", "--slurm-init-seconds-before-status-checks=1"]
    result = snakemake(project, "train", *options, asked={"models": [OWN | {"seeds": [*range(6)]}]})
    assert result.returncode == 0, result.stderr
    assert script.read_text().count("an unfinished edit") >= 6
    assert sorted(start["words"][-1] for start in project.starts()) == [*"012345"]
    frozen = OWN | {"seeds": [*range(6)], "commit": "start"}
    assert "train" not in project.plan(models=[frozen]).batches
