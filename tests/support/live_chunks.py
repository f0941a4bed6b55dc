"""Scores a chunk by itself, without the window that `features watch` keeps."""

import numpy as np


def score_chunk(scorer, chunk):
    with scorer.scratch_store() as store:
        video = scorer._chunk_features(chunk, store)
        return scorer._score(store, video, range(1, video.frames - 1), np.inf)
