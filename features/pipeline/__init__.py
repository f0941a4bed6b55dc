"""The pipeline: planning a run from a config, the jobs that execute it, and the state that they share.

Its ten layers, of which each imports only from those below it:

_commands             entry points outside Snakemake, such as `features run` and `features.compute`
workflow, _snakemake  what the Snakefile and the rules call
_dry_run              the cost of a run, and the reasons for its work
steps                 what jobs do; each script calls one step
_notices              warnings and caveats
_planning             from a config to a plan
checks                what must hold before a job starts
_jobs                 the runtime of a job
estimates             time, size and memory
_state                a run, its plan and its keys

Start with `_planning.run_loader`, which turns a config into a run, and `_planning.planner`, which divides its missing
work into jobs. `docs/development/architecture.md` follows one video through the layers.
"""
