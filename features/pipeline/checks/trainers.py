"""What would stop another program's training only after its job has waited for a GPU."""

from collections.abc import Iterator

from features.pipeline.state.run import Run
from features.pipeline.state.run_model import RunRecipe, pending_programs
from features.pipeline.state.scope import WHOLE_PLAN, Scope
from features.recipe import unseeded


def trainer_problems(run: Run, scope: Scope = WHOLE_PLAN, in_this_environment: bool = True) -> list[str]:
    """Return a line for each problem of the trainings in `scope`.

    Unless jobs run `in_this_environment`, the packages are known only for a model with an environment of its own.
    """
    return list(dict.fromkeys(filter(None, _problems(run, scope, in_this_environment))))


def _problems(run: Run, scope: Scope, in_this_environment: bool) -> Iterator[str]:
    programs = set()
    checked = set()
    for data in pending_programs(run, scope):
        recipe = data.recipe
        assert isinstance(recipe, RunRecipe)
        # All seeds start the same program.
        program = unseeded(recipe.frozen())
        if program not in programs and (in_this_environment or recipe._has_own_environment):
            programs.add(program)
            yield recipe._software_problem()
        # All seeds get the same export.
        export = (recipe.unseeded, recipe.trains_on, *data.stage.reads.values())
        if export not in checked:
            checked.add(export)
            yield recipe._input_problem(data)
