"""The pipeline: planning a run from a config, the jobs that execute it, and the state that they share.

Its ten layers, of which each imports only from those below it:

commands              entry points outside Snakemake, such as `features run` and `features.compute`
workflow, snakemake   what the Snakefile and the rules call
dry_run               the cost of a run, and the reasons for its work
steps                 what jobs do; each script calls one step
notices               warnings and caveats
planning              from a config to a plan
checks                what must hold before a job starts
jobs                  the runtime of a job
estimates             time, size and memory
state                 a run, its plan and its keys

Start with `planning.run_loader`, which turns a config into a run, and `planning.planner`, which divides its missing
work into jobs. `docs/development/architecture.md` follows one video through the layers.
"""
