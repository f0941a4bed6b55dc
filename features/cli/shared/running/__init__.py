"""From a command's arguments to a finished run.

`run_setup` builds the config, with `ignore_option`. `execution` checks and runs it, through `runner` and `progress`.
`run_function` does the same for `features.run`.
"""
