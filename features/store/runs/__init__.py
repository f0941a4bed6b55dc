"""What a run is, and how the runs of a project relate.

`identity` defines a run's name, and `names` spells it for users. `versions` finds each run's current manifest, which
`upgrade` converts if it is old. `moves` drops the runs whose folder is gone, and `times` orders the others. `trials`
tells a config's own run from its trials, with `data`, and `precedence` says which of them a name is looked up in.
`outdated` finds the results from before an edit, by their `file_digests`.
"""
