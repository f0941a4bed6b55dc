"""A provisional index from a video's packets, at about 1 % of the cost of decoding. Runs only in the decoder process.

Packets do not reveal all damage, so `features.video.confirmation` must confirm the index before it is relied on.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Any, NamedTuple

import av

from features.video.decoding.decoding import DecodingPass, Packet, open_video, video_streams
from features.video.decoding.field_coding import may_have_fields
from features.video.decoding.probe import describe_truncation
from features.video.decoding.seek_points import MIN_POINT_DISTANCE, frame_geometry, is_entry_point
from features.video.decoding.seek_table import SeekPoint, SeekTable
from features.video.decoding.timestamps import measure_start
from features.video.index import ProvisionalIndex, VideoIndex, ticks_to_seconds
from features.video.pixels.colour import is_high_bit_depth
from features.video.pixels.display import DisplayAdjustments, stretched_size
from features.video.pixels.frame_limit import MAX_FRAME_PIXELS
from features.video.scan_cache.legacy import describe_misreading
from features.video.source import source_digest

# In these codecs and containers, a packet normally holds one frame and has its presentation timestamp.
CODECS = {"h264", "hevc"}
CONTAINERS = {"mov", "matroska", "mpegts", "flv"}
# The NAL unit type of a sequence parameter set (SPS), which holds the frame size.
SPS_TYPES = {"h264": 7, "hevc": 33}


class Keyframe(NamedTuple):
    """A keyframe's packet. `extradata` has the parameter sets if the container changes them here, and is else empty."""

    extradata: bytes
    data: bytes


def probe_packets(path: Path, min_pixels: int, beat: Callable[[], None]) -> VideoIndex | None:
    """Index a video from its packets and its first frame.

    Returns None if anything is irregular, or if all frames together have fewer than `min_pixels` pixels.
    """
    if not path.is_file() or describe_truncation(path):
        return None
    with open_video(path) as (container, stream):
        if not _is_supported(container, stream):
            return None
        packets = _regular_packets(container, stream, beat)
        if not packets or len(packets) * stream.width * stream.height < min_pixels:
            return None
    with open_video(path) as (container, stream):
        decoding = DecodingPass(path, container, stream)
        first = next(decoding.frames(), None)
        if first is None or decoding.lost or not is_entry_point(first) or first.pts != packets[0].shown:
            return None
        index = _build_index(source_digest(path, beat), packets, first, decoding, stream)
        stamps = [packet.shown for packet in packets]
        if describe_misreading(index, stamps, None, stream, video_streams(container)[0]):
            return None
        display = DisplayAdjustments(aspect=decoding.screen.aspect(stream))
    return index.with_display(display, *stretched_size(index.height, index.width, display.aspect))


def _is_supported(container: Any, stream: Any) -> bool:
    """Return whether the codec, container, bit depth and interlacing allow indexing from packets alone."""
    codec = stream.codec_context
    if codec.name == "h264" and may_have_fields(codec.extradata or b""):  # H.265 decodes each field as a frame
        return False
    known = codec.name in CODECS and container.format.name.partition(",")[0] in CONTAINERS
    return known and not is_high_bit_depth(codec.format)


def _regular_packets(container: Any, stream: Any, beat: Callable[[], None]) -> list[Packet]:
    """Return the packets in presentation order, or [] unless they are intact, with distinct times and one size."""
    packets: list[Packet] = []
    keyframes: dict[bytes, Keyframe] = {}  # the first with each SPS
    with suppress(av.FFmpegError):
        only_sps = av.BitStreamFilterContext(f"filter_units=pass_types={SPS_TYPES[stream.codec_context.name]}", stream)
        for packet in container.demux(stream):
            beat()
            if packet.is_corrupt or packet.is_discard or (packet.size and packet.pts is None):
                return []
            if packet.size:
                packets.append(Packet(len(packets), packet.pts, packet.dts, packet.is_keyframe))
            if packet.size and packet.is_keyframe:
                keyframe = Keyframe(bytes(packet.get_sidedata("new_extradata")), bytes(packet))
                sps = b"".join(map(bytes, only_sps.filter(packet)))  # this empties the packet
                keyframes.setdefault(keyframe.extradata + sps, keyframe)
        return [] if _changes_size(stream, keyframes) else _in_presentation_order(packets)
    return []


def _in_presentation_order(packets: list[Packet]) -> list[Packet]:
    """Sort packets by presentation time. Returns [] if two share one, or if the decoding times ever decrease."""
    decoded = [packet.decoded for packet in packets if packet.decoded is not None]
    ordered = sorted(packets, key=lambda packet: packet.shown or 0)
    distinct = all(one.shown != other.shown for one, other in pairwise(ordered))
    return ordered if distinct and decoded == sorted(decoded) else []


def _changes_size(stream: Any, keyframes: Mapping[bytes, Keyframe]) -> bool:
    """Return whether a video has several sizes, given its first keyframe with each SPS, or with b"" for none."""
    if len(keyframes) < 2:
        return False
    return not all(_has_size_of(stream, keyframe) for sps, keyframe in keyframes.items() if sps)


def _has_size_of(stream: Any, keyframe: Keyframe) -> bool:
    """Return whether a keyframe decodes by itself, to the size that its stream states."""
    decoder: Any = av.CodecContext.create(stream.codec_context.name, "r")
    decoder.extradata = keyframe.extradata or stream.codec_context.extradata
    decoder.options = {"max_pixels": str(MAX_FRAME_PIXELS)}
    frames = [*decoder.decode(av.Packet(keyframe.data)), *decoder.decode(None)]
    return {(frame.width, frame.height) for frame in frames} == {(stream.width, stream.height)}


def _build_index(digest: str, packets: list[Packet], first: Any, decoding: DecodingPass, stream: Any) -> VideoIndex:
    """Build a video's index from its packets and its first decoded frame."""
    stamps = [packet.shown or 0 for packet in packets]
    base = (stream.time_base.numerator, stream.time_base.denominator)
    keys = [number for number, packet in enumerate(packets) if packet.key]
    points = [SeekPoint(0, stamps[0])]
    for number in keys:
        if number >= points[-1].frame + MIN_POINT_DISTANCE:
            points.append(SeekPoint(number, stamps[number]))
    height, width = decoding.screen.rgb(first).shape[:2]
    return VideoIndex(
        digest=digest,
        reader="pyav",
        frames=len(packets),
        height=height,
        width=width,
        rotation=decoding.screen.position.clockwise,
        seconds=tuple(ticks_to_seconds(stamp - stamps[0], base) for stamp in stamps),
        key_frames=tuple(keys),
        time_base=base,
        mirrored=decoding.screen.position.mirrored,
        seek=SeekTable("pts", stamps[0], tuple(points), b""),
        provisional=ProvisionalIndex(frame_geometry(first)),
        start=measure_start(first, decoding, stream),
    )
