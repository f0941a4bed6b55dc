"""The model `repository`, which exports a run's features and runs a trainer's script as a job of the workflow.

Like a plug-in, it is found only through the registry, so the layers below do not import it.

- `table` has what a plan must know about each trainer, `recipe` the config entry, and `model` the job.
- `run_library` gives the export exactly the run's features, and `fork` gives the job the user's code.
"""
