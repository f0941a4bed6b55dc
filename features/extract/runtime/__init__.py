"""Inference runtime: devices, precision, ONNX Runtime and CPU acceleration."""
