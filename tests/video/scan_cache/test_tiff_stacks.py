"""A folder that an earlier release indexed is checked for TIFF stacks once."""

import json
from dataclasses import replace

import pytest
from PIL import Image

from features.errors import SourceError
from features.video.decoding.probe import index_images
from features.video.scan import ScanCache
from features.video.scan_cache import legacy
from features.video.source import source_digest


def cache_unchecked_folder(folder, pages):
    """Write three TIFF files, the last with this many pages, and cache them as three frames."""
    folder.mkdir()
    image = Image.new("L", (16, 16))
    for number in range(3):
        image.save(folder / f"{number}.tif")
    index = index_images(folder, "", lambda: None)
    image.save(folder / "2.tif", save_all=True, append_images=[image] * (pages - 1))

    sources = folder.parent / "sources"
    ScanCache(sources).add(folder, replace(index, digest=source_digest(folder)))
    (log,) = sources.glob("*.jsonl")
    line = json.loads(log.read_text()) | {"settled": True}
    del line["no_stacks"]
    log.write_text(json.dumps(line) + "\n")
    return ScanCache(sources)


@pytest.mark.integration
@pytest.mark.parametrize("as_stored", [False, True])
def test_a_cached_stack_fails(tmp_path, as_stored):
    folder = tmp_path / "v"
    cache = cache_unchecked_folder(folder, pages=5)
    assert not cache.lookup([folder], as_stored=as_stored).known[0] and cache.index(folder) is None
    with pytest.raises(SourceError, match=r"2\.tif has several pages"):
        cache.make_index(folder)
    assert "several pages" in cache.lookup([folder]).problems[0]


def test_an_ordinary_folder_keeps_its_index_and_is_checked_once(tmp_path, monkeypatch):
    folder = tmp_path / "v"
    cache = cache_unchecked_folder(folder, pages=1)
    assert cache.lookup([folder]).digests == [source_digest(folder)]

    monkeypatch.setattr(legacy, "has_several_pages", lambda path: pytest.fail(f"{path} was opened again"))
    cache = cache.reopened()
    assert cache.lookup([folder]).frames.tolist() == [3] and cache.index(folder).frames == 3
