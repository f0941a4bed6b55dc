"""RAFT's flow has the same bits with and without its CUDA graphs. This runs on the mock devices and on a GPU."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import numpy as np
import torch

from features.extract.feature import Machine
from features.extract.flow import raft_graphs
from tests.extract.conformance import ArrayVideo, panned
from tests.extract.flow.test_raft_large_frames import random_recipe

SIZES = [(128, 136), (136, 128), (144, 128)]
FRAMES = 7  # a first block of one pair, two full blocks, and a last one


class RaftOnGraphs:
    machine: Machine

    def load(self, folder, graphs=True):
        backend = random_recipe(folder, iterations=1).load(replace(self.machine, batch=2))
        assert backend.graphs
        if not graphs:
            backend.graphs = None
        return backend

    def flow(self, backend, sizes):
        """Compute a video of each size, block by block in turn, and each block in a thread that is new to cuBLAS."""
        streams = [backend.rows(ArrayVideo(panned(FRAMES, *size, (2, 1)))) for size in sizes]
        blocks = []
        for _ in range(-(-FRAMES // 2)):
            for stream in streams:
                with ThreadPoolExecutor(1) as thread:
                    blocks.append(thread.submit(next, stream).result()[0].copy())
        assert all(next(stream, None) is None for stream in streams)
        return blocks

    def test_backend_replays_mixed_frame_sizes(self, tmp_path, monkeypatch):
        monkeypatch.setattr(raft_graphs, "MAX_GRAPHS", 2)
        backend = self.load(tmp_path)
        np.testing.assert_equal(self.flow(backend, SIZES), self.flow(self.load(tmp_path, graphs=False), SIZES))
        assert [tuple(shape) for shape in backend.graphs._graphs] == [(2, 128, 16, 17), (2, 128, 17, 16)]

    def test_backend_goes_on_without_graphs_if_a_capture_fails(self, tmp_path, caplog):
        backend = self.load(tmp_path)

        def wait_in_the_second_capture(network, inputs, flow):
            if backend.graphs._graphs and torch.cuda.is_current_stream_capturing():
                flow.sum().item()

        backend.network.register_forward_hook(wait_in_the_second_capture)
        with caplog.at_level("INFO"):
            flow = self.flow(backend, SIZES[:2])
        np.testing.assert_equal(flow, self.flow(self.load(tmp_path, graphs=False), SIZES[:2]))
        assert not backend.graphs._graphs and caplog.text.count("without CUDA graphs") == 1

    def test_backend_drops_its_graphs_if_the_encoders_lack_memory(self, tmp_path):
        backend = self.load(tmp_path)
        encode = backend.network.encode

        def encode_without_graphs(images):
            if backend.graphs._graphs:
                raise torch.OutOfMemoryError("CUDA out of memory")
            return encode(images)

        backend.network.encode = encode_without_graphs
        np.testing.assert_equal(self.flow(backend, SIZES[:1]), self.flow(self.load(tmp_path, graphs=False), SIZES[:1]))
