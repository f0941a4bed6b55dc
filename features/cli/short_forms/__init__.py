"""What keeps commands short: dotted keys in --config, and finding the run that a command leaves unnamed."""
