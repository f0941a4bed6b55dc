"""A project without a config file, as a release left it, exports the same features and computes nothing again."""

import numpy as np
import pytest

from features.pipeline.commands import launcher
from tests.releases.keep import EXPORT_COMMAND, EXTRACT_COMMAND
from tests.releases.samples import computed, install_sample, release_samples
from tests.support.in_process import in_this_process


@pytest.mark.integration
@pytest.mark.parametrize("sample", release_samples("extracted"))
def test_export_and_second_run(sample, tmp_path, monkeypatch, features):
    monkeypatch.chdir(install_sample(sample, tmp_path))
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    assert features(*EXPORT_COMMAND.split(), "before")[0] == 0
    assert features(*EXTRACT_COMMAND.split())[0] == 0
    assert computed("hall-clips") <= {"index", "survey", "evaluate", "report"}
    assert features(*EXPORT_COMMAND.split(), "after")[0] == 0
    for folder in ("before", "after"):
        np.testing.assert_array_equal(np.load(f"{folder}/walk.npy"), np.load("npy/walk.npy"))
