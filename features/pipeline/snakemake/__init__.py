"""The parts of `workflow`, which is what the Snakefile and the rules call.

- From Snakemake's settings to a plan: `snakemake_config`, `drafting`, `settings`; `embedding` if it is a module.
- The paths of rules: `literal_paths`.
- What the command line asks for: `invocation` acts on it, with `selection`, `dropped_options` and `notes`.
- What a job requests: `job_resources`, `retries`.
- The inputs of the user's rules: `own_rules`.
- The graph: `job_labels`, `stored_work`.
- The end of a job and of a run: `job_errors`, `ending`.

What to compute is decided in `planning`, and SLURM's partitions and limits are in `features.cluster`.
"""
