"""The pipeline inside another Snakemake workflow, as a module or an included file."""
