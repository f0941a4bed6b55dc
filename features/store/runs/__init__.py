"""How the runs of a project relate: which is the latest, which read the same data, and which are trials.

`names` names a run by its config and overrides, `data` compares what runs read, and `trials` tells a config's own run
from the others, which it finds in an `index`. `moves` drops those whose folder is gone, and `repeats` those that
have run again under another manifest. `own` combines these into each file's own run, and `times` orders them.
"""
