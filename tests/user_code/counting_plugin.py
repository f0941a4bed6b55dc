"""A model that counts the calls in its process. It has a file of its own, so that a fold imports little."""

import itertools
import logging
import multiprocessing
import os
import signal
from contextlib import suppress
from typing import ClassVar

import numpy as np

from features.errors import Damaged
from features.models.base import Model, ModelRecipe
from features.models.progress import report_fraction
from features.models.scores import ScoresWriter

CALLS = itertools.count()


class CountingRecipe(ModelRecipe):
    backend: ClassVar[str] = "counting"
    worker: ClassVar[str] = f"{__name__}:Counting"
    reads: ClassVar[tuple[str, ...]] = ()
    taught: ClassVar[str] = "pixels"

    failure: str = ""


class Counting(Model):
    def train(self, videos, out, resume, progress):
        if self.recipe.failure == "exit":
            os._exit(0)
        if self.recipe.failure == "signal":
            with suppress(KeyboardInterrupt):
                signal.raise_signal(signal.SIGTERM)
        elif self.recipe.failure:
            error = Damaged("cut short") if self.recipe.failure == "damage" else RuntimeError("CUDA out of memory")
            error.key = "abc"
            raise error
        out.note(earlier_calls=next(CALLS), pixels=sum(mask.sum() for mask in videos[0].truth.masks()))
        out.note(workers=multiprocessing.get_start_method())
        logging.getLogger("features").warning("counted")
        report_fraction(1)

    def score(self, model, videos, out, progress):
        writer, earlier_calls = ScoresWriter(out), next(CALLS)
        for video in videos:
            writer.video(video.source, np.full(video.frames, float(earlier_calls)))
        writer.close()
