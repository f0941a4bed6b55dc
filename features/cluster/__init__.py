"""SLURM support: partitions, job resources and the executor."""
