"""From a config to a plan: what a run has to compute, and how that work is divided among jobs.

- The run: `run_loader` builds it from a config or a saved plan, and `inspection` does so without writing.
  `raw_streams` adds the notes on its raw streams.
- Its jobs: `planner`, with `gpu_batches` and `segment_jobs`; `job_dependencies`; `idle_run` if there are none.
- Its place in the project: `other_runs`, `moved_folders`, `lost_footage`, `split_folder`.
- What the user's own rules read of it: `targets`.

Nothing here computes a feature or imports Snakemake. The text that explains a plan belongs in `dry_run`.
"""
