"""Following the rules of a SLURM site. `sinfo` describes its hardware, but only `sbatch` knows what it allows."""
