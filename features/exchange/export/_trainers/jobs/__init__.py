"""The models that export a run's features and train another program on them, as a job of the workflow.

Like plug-ins, they are found only through the registry, so the layers below do not import them.

- `repository` runs a paper's code: `table` has what a plan must know about each trainer, `recipe` the config entry,
  and `model` the job. The last two also have the base classes of both models.
- `script` runs the user's command: `own_recipe` has the config entry, and `own_model` the job. `own_code` gives the job
  its code, and `outputs` stores the files that it leaves.
- `run_library` gives an export exactly the run's features.
"""
