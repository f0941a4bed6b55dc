"""AI-VAD (`attributes`): one-class density estimation over the velocity, pose and appearance of objects.

Reiss & Hoshen, "An Attribute-based Method for Video Anomaly Detection", TMLR 2025.
"""
