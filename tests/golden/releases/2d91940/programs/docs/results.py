from pathlib import Path

import numpy as np

from features.evaluate.evaluation import System, evaluate
from features.evaluate.protocols import find_protocols
from features.report.data import ReportData, Video
from features.report.page import write

labels = np.array([0, 0, 1, 1], np.int8)  # 1: abnormal
scores = np.array([0.1, 0.4, 0.35, 0.8])
systems = [
    System("net", "model", {"clip": scores}),
    System("frame number", "baseline", {"clip": np.arange(4)}),
]
data = ReportData(
    dataset="mine",
    config="config.yaml",
    when="2025-03-01",
    videos=[Video("clip", 4, labels=labels, curves={"net": scores})],
    evaluation=evaluate(systems, {"clip": labels}, find_protocols(["raw"])),
)
write(Path("report.html"), data)

# %%
from pathlib import Path

from features.report import charts

with charts.drawing(width=480, height=300) as figure:  # CSS pixels
    axes = figure.add_subplot()
    axes.plot([1, 2, 3], [1, 4, 9])
    axes.set(xlabel="cores", ylabel="clips per second")
    charts.save(figure, Path("speed.svg"))

# %%
import numpy as np

from features.report.annotate import annotated
from features.report.known import Curve, Known, Thing

frame = np.full((240, 360, 3), 90, np.uint8)
scores = np.array([0.2, 0.3, 2.1, 0.4])
runner = Thing(box=(50, 60, 90, 200), name="person", score=2.1, reason="too fast", unusual=True)
picture = annotated(frame, Known([runner], "0:02.0", "my model", Curve(scores, threshold=1.0), now=2, reason="too fast"))
