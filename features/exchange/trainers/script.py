"""The script that runs one repository on one export: its steps, and the paths that it uses."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from features.exchange.trainers.steps import ConfigOptions, Obstacle, Repository, Step


@dataclass(frozen=True)
class Script:
    """The steps of one repository on one export. `code` is the path of its unchanged checkout."""

    name: str
    source: str
    commit: str
    code: Path
    steps: Sequence[Step]
    options: ConfigOptions

    @property
    def path(self) -> Path:
        """The shell script's file, such as `run-RTFM.sh`, beside the checkout."""
        return self.code.with_name(f"run-{self.code.name}.sh")

    @property
    def url(self) -> str:
        """The repository's address on GitHub, for `git clone`."""
        return f"https://github.com/{self.source}"

    @property
    def obstacle(self) -> str:
        """The line on why the repository cannot run; "" if it can."""
        obstacles = self.select(Obstacle)
        return f"{self.name} cannot run on this export: {obstacles[0].reason}" if obstacles else ""

    def select[StepKind](self, kind: type[StepKind]) -> list[StepKind]:
        """Return the steps of one class, in the order in which they run."""
        return [step for step in self.steps if isinstance(step, kind)]


def plan_scripts[Export](
    repositories: Iterable[Repository[Export]], export: Export, out: Path, options: ConfigOptions
) -> list[Script]:
    """Return each repository's script. The steps look at the staged files, so call this before those are moved."""
    return [plan_script(each, each.steps(export), out, options) for each in repositories]


def plan_script[Export](
    repository: Repository[Export], steps: Iterable[Step], out: Path, options: ConfigOptions
) -> Script:
    """Collect the repository's repairs and the `steps`, up to the first obstacle. Nothing is written."""
    planned: list[Step] = [*repository.repairs]
    for step in steps:
        planned.append(step)
        if isinstance(step, Obstacle):
            break
    code = out.absolute() / repository.folder_name
    script = Script(repository.name, repository.source, repository.commit, code, planned, options)
    if options.on_script:
        options.on_script(script)
    return script
