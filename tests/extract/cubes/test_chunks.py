"""The size of the chunks of cubes does not change an artifact's content digest."""

from dataclasses import replace

import numpy as np
import pytest

from features.config.resolve import resolve
from features.config.schema import read_config
from features.store.store import Store


@pytest.mark.integration
@pytest.mark.parametrize(("patch", "cubes"), [(32, 1100), (128, 70)])
def test_the_digest_is_that_of_chunks_of_64(tmp_path, patch, cubes):
    features = {"flow": "dis", "boxes": "motion", "cubes": {"preset": "lbrspr", "patch": patch}}
    recipe = resolve(read_config({"features": features, "models": []}), "plaza").feature("cubes")
    store, digests = Store(tmp_path, create=True), []
    for key, layout in (("a" * 64, {}), ("b" * 64, {"chunk_rows": 64, "block_rows": None})):
        with store.create("cubes", key, recipe=recipe, inputs={}) as out:
            for spec in recipe.arrays():
                out.add(replace(spec, **layout))
                out.append(spec.name, np.ones((cubes, *spec.row_shape), "float32" if spec.scale_factor else "uint8"))
        with store.open("cubes", key) as artifact:
            digests.append(artifact.meta["digest"])
    assert digests[0] == digests[1]
