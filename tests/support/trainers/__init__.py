"""Scripts for `torchrun` that use the samplers under real frameworks, as docs/guides/pytorch.md advises."""
