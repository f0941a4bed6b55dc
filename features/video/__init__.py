"""Video input: indexing, sandboxed decoding, image folders, live streams and the scan cache.

Start with `reading`, whose `make_index` and `read_blocks` ask the `decoder`, which runs in a subprocess:

    index = make_index(path)
    for block in read_blocks(path, index, Sampling(), rows=32, start=9000, stop=9016):
        ...  # uint8 (up to 32, height, width, 3) RGB

- A container's frame count can be wrong for truncated files, edit lists and streams, so reads are checked against the
  index. `scan` caches it, or the reason why a file cannot be decoded, unless that failure was transient.
- An index from packets saves the pass that indexes a video. It needs regular packets in MP4, Matroska, MPEG-TS or FLV,
  and the reader PyAV. `confirmation` checks it before the first feature is committed.
- A source that an earlier release misread gets another digest; `index.correction` has the reason.
- A job decodes with up to 8 threads, and gets identical pixels. H.265 and MPEG-TS get one, because threads can hide
  damage there.

The packages:

- `decoding`: the subprocess (`worker`), which indexes, seeks and decodes.
- `pixels`: from a decoded frame to an upright RGB array.
- `image_folders`: which files of a folder are frames, their order and their rate.
- `raw_streams`: the rate of a stream without a container.
- `scan_cache`: the files behind `scan`, and whether an entry still holds.
- `regions`: the parts of a frame that are excluded from scoring.
- `live`: from a camera's packets to timed frames.
"""
