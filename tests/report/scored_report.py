"""The data of a report on hand-made scores."""

from features.evaluate.evaluation import System, evaluate
from features.evaluate.protocols import find_protocols
from features.report.data import ModelInfo, ReportData, ReportVideo
from tests.support.random_scores import labelled, scored

LEAKED = ("trained on test labels",)


def report(videos=30, **gains):
    """Each keyword names a model with its gain. `net` has three seeds, and `cheat` saw the test labels."""
    labels = labelled(videos)
    names = [(name, f"{name} {seed}" if name == "net" else name) for name in gains for seed in range(3)]
    systems = [
        System(label, "model", scored(labels, gains[name], seed), caveats=LEAKED * (name == "cheat"), family=name)
        for seed, (name, label) in enumerate(dict.fromkeys(names), start=1)
    ]
    infos = [ModelInfo(system.name, system.family) for system in systems]
    systems.append(System("width", "baseline", scored(labels, 0.3, 0)))
    shown = [
        ReportVideo(video, 30, labels=row, curves={each.name: each.scores[video] for each in systems})
        for video, row in labels.items()
    ]
    evaluation = evaluate(systems, labels, find_protocols(["raw"]), ["a note on all"], video_labels={})
    return ReportData("d", "c", "w", videos=shown, evaluation=evaluation, models=infos, scorers=[infos[0].name])
