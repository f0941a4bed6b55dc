"""What garbage collection must keep: `references` are those of manifests, and `active_runs` need more."""
