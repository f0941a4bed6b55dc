"""Code that several commands share: options, config and store look-up, running the workflow, and output."""
