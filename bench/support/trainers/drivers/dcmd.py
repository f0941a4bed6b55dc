"""DCMD: as MoCoDAD, with a smaller network."""

import dataclasses

from bench.support.trainers.drivers import mocodad

SMALL = {"_dim: 512": "_dim: 16", "_dims: 512": "_dims: 32", "[512,256,512]": "[16,8,16]"}

DRIVER = dataclasses.replace(
    mocodad.DRIVER,
    name="DCMD",
    edits={
        "config/STC/dcmd_train.yaml": {**SMALL, **mocodad.FEWER_WINDOWS, "n_epochs: 50": "n_epochs: 3"},
        "config/STC/dcmd_test.yaml": {**SMALL, **mocodad.SHORT_TEST},
        "models/dcmd.py": mocodad.CALL_HOOKS,
    },
    network="DCMD",
)
