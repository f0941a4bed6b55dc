"""The models that export a run's features and train another program on them, as a job of the workflow.

The layers below find them through the registry, like plug-ins.

- `script` runs the user's commands, and `repository` a paper's code.
- `recipe` and `model` have what both share: the options, and the job, which exports, runs a command, and checks and
  stores its scores. `process` runs that command.
- `exports` writes what a program reads.
- `packages` and `obstacles` find what would stop a training, before any job is queued.
"""
