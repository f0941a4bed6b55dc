"""A download from the Hub whose write failed starts again. Older versions of the client would resume it."""

import pytest

from features.errors import WeightsError
from features.extract.pretrained.hub_downloads import download_from_hub
from tests.support.full_disk import files_ending_at
from tests.support.model_hub import running_model_hub


def test_a_file_whose_write_failed_is_not_kept(tmp_path):
    with running_model_hub() as hub:
        hub.commits["lab/net"] = {"a" * 40: {"config.json": b"{}", "model.safetensors": bytes(200_000)}}
        with pytest.raises(WeightsError, match="File too large"), files_ending_at(100_000):
            download_from_hub("lab/net", tmp_path)
    assert not [*tmp_path.rglob("*.incomplete")]
