"""What a run will compute, why, and at what cost: the text of `snakemake -n`, `features plan` and `features run`.

- Cost: `table`, with the `requests` of Snakemake's jobs.
- Reasons: `reasons`, made by `of_features`, `of_models` and `of_evaluation` from a `comparison`.
- What is compared with: `earlier_runs`. What differs: `settings`, `videos`.
- Text: `summary` for the commands, `after_jobs` for Snakemake, `outdated` for `features why`.

Everything is derived from manifests and metadata. Nothing is written, and nothing here changes the plan.
"""
