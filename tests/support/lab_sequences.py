"""Generated sequences of a lab's operations: three projects on two stores, and an archive.

A step is a tuple: the name of a method of `LabModel`, and its arguments.
"""

import random

STORES = {"a": ["lab"], "b": ["lab"], "r": ["mine", "lab"]}  # by project
CONFIGS = ["a/config.yaml", "a/idea.yaml", "b/config.yaml", "r/config.yaml"]
DATASETS = ["lobby", "yard"]
QUALITIES = ["medium", "fast"]


def generate(seed, length=14):
    """Draw a sequence. It uses only a few kinds of operation, so that these meet each other often."""
    rng = random.Random(seed)
    pick = rng.choice
    configs = ["a/config.yaml", *rng.sample(CONFIGS[1:], pick([1, 1, 2]))]

    def project():
        return pick(configs)[0]

    def dataset():
        return pick(["lobby"] * 5 + ["yard"])

    def copy():
        owner = project()
        other = pick(["archive", *STORES[owner][1:]])
        return owner, other, pick(["lobby", "lobby/test", "lobby/train", "lobby/motion"])

    arguments = {
        "run": lambda: (pick(configs),),
        "stop": lambda: (pick(configs),),
        "edit": lambda: (pick(configs), pick(["quality", "quality", "model", "root"])),
        "learned": lambda: (pick(configs[1:]),),
        "video": lambda: (dataset(), pick(["add", "remove", "rename", "replace"]), pick(["train", "test"])),
        "relabel": lambda: (dataset(),),
        "pin": lambda: (project(), dataset()),
        "unpin": lambda: (project(), dataset()),
        "gc": lambda: (project(), pick(["", "--days 0", *["--changed --days 0"] * 2, dataset(), dataset()])),
        "push": copy,
        "pull": copy,
        "compute": lambda: (project(), dataset(), pick(QUALITIES)),
        "import_clips": lambda: (project(), pick([0, 1])),
        "wait": lambda: (pick([10, 20]),),
    }
    kinds = ["run", "gc", "gc", *rng.sample(sorted(arguments.keys() - {"run", "gc", "unpin"}), 4)]
    kinds += ["unpin"] * ("pin" in kinds and rng.random() < 0.5)
    kinds += ["push"] * ("pull" in kinds)
    steps = [pick([("learned", each), ("edit", each, "quality")]) for each in configs[1:] if rng.random() < 0.5]
    steps += [("run", config) for config in configs]
    while len(steps) < length:
        kind = pick(kinds)
        steps.append((kind, *arguments[kind]()))
        if kind in ("edit", "learned", "video", "relabel") and rng.random() < 0.8:
            config = steps[-1][1] if kind in ("edit", "learned") else pick(configs)
            steps.append((pick(["run", "run", "run", "stop"]), config))
    return steps
