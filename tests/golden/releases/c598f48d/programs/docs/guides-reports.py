from pathlib import Path

import numpy as np

from features.evaluate.evaluation import System, evaluate
from features.evaluate.protocols import find_protocols
from features.report.data import ReportData, ReportVideo
from features.report.page import write_page

labels, scores = np.array([0, 0, 1, 1], np.int8), np.array([0.1, 0.4, 0.35, 0.8])
evaluation = evaluate([System("net", "model", {"clip": scores})], {"clip": labels}, find_protocols(["raw"]))
videos = [ReportVideo("clip", 4, labels=labels, curves={"net": scores})]
data = ReportData(dataset="mine", config="config.yaml", when="2025-03-01", videos=videos, evaluation=evaluation)
write_page(Path("report.html"), data)

# %%
from features.report import charts
from features.report.annotate import annotate_frame
from features.report.frame_info import FrameDetection, FrameInfo, ScoreCurve

with charts.styled_figure(width=480, height=300) as figure:
    figure.add_subplot().plot(scores)
    charts.save(figure, Path("scores.svg"))

runner = FrameDetection(box=(50, 60, 90, 200), name="person", score=0.8, reason="too fast", unusual=True)
info = FrameInfo([runner], "0:03.0", "net", ScoreCurve(scores, threshold=0.5), now=3)
image = annotate_frame(np.zeros((240, 360, 3), np.uint8), info)
