"""Entry points outside Snakemake."""
