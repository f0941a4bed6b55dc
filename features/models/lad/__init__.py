"""The LAD2000 model: fully supervised video classification and frame-level anomaly scoring.

Wan, Jiang, Fang, Luo and Ding, IET Image Processing 2021.
"""
