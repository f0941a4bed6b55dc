"""Runs networks: devices, precision, ONNX Runtime and CPU acceleration."""
