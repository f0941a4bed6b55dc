"""Layers for NVIDIA GPUs, written in Triton. Import them only if `support.has_kernels` allows it.

They work on channels-last maps, and accept a range of channels of a wider map as input or output (`layout`). With
TRITON_INTERPRET=1 they run on a CPU, which the tests use.
"""
