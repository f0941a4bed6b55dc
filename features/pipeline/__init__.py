"""The pipeline: planning a run from a config, the jobs that execute it, and the state that they share."""
