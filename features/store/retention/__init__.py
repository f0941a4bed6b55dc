"""What is in use, and so must survive `gc`, `pin --remove`, `pull`, `push` and later runs.

An artifact is in use if the current manifest of a run or a pin lists it. Such a manifest also uses the trainings
that it finds by name: that of a `learned` model, or its own last finished one until the next is stored. Whatever a run
or a copy replaces is kept as an earlier manifest, for `gc` to release later.

`roles` tells these manifests apart by name, and `trainings` finds the ones that others depend on. `kept` writes earlier
manifests, `pins` pinned ones, and `partial_copies` joins the parts that were copied.
"""
