"""The parts of `workflow`: drafting a plan from Snakemake's settings, its options, and the end of a run."""
