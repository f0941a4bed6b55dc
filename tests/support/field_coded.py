"""Grey interlaced H.264 with one packet per field, as camcorders write it. FFmpeg cannot encode that."""

import io
import re
from fractions import Fraction
from pathlib import Path

import av

BLOCKS_WIDE, BLOCKS_HIGH = 4, 2  # macroblocks in a field


def golomb(*values: int) -> str:
    return "".join(f"{value + 1:b}".zfill(2 * (value + 1).bit_length() - 1) for value in values)


def nal_unit(kind: int, bits: str) -> bytes:
    bits += "1" + "0" * (-(len(bits) + 1) % 8)
    data = int(bits, 2).to_bytes(len(bits) // 8, "big")
    return b"\0\0\0\1" + bytes([kind]) + re.sub(b"\0\0(?=[\0-\3])", b"\0\0\3", data)


def _picture(number: int, is_field: bool) -> bytes:
    """Encode the field with this number, or the whole frame that begins with it."""
    timing = f"00001{1:032b}{50:032b}10000"
    size = golomb(BLOCKS_WIDE - 1, BLOCKS_HIGH - 1)
    headers = nal_unit(0x67, f"{77:08b}{40:016b}" + golomb(0, 4, 0, 4, 2) + "0" + size + "00101" + timing)
    headers += nal_unit(0x68, "1100111000111100")

    is_key = number % 50 == 0
    bits = golomb(0, 7, 0) + f"{number % 50 // 2:08b}" + (f"1{number % 2}" if is_field else "0")
    bits += (golomb(number // 50) if is_key else "") + f"{number % 50:08b}" + ("00" if is_key else "0") + golomb(0, 1)
    bits += "00100111" * BLOCKS_WIDE * BLOCKS_HIGH * (1 if is_field else 2)
    return b"\0\0\0\1\x09\x10" + (headers + nal_unit(0x65, bits) if is_key else nal_unit(0x61, bits))


def write_field_coded(path: Path, frames: int, whole: int = 0) -> Path:
    """Write 25 frames per second, in the container of the suffix. The first `whole` frames are one packet each."""
    path.parent.mkdir(parents=True, exist_ok=True)
    numbers = [*range(0, 2 * whole, 2), *range(2 * whole, 2 * frames)]
    raw = io.BytesIO(b"".join(_picture(number, number >= 2 * whole) for number in numbers))
    with av.open(raw, format="h264") as source, av.open(path, "w") as target:
        stream = target.add_stream_from_template(source.streams.video[0])
        for number, packet in zip(numbers, (each for each in source.demux() if each.size), strict=True):
            packet.stream = stream
            packet.time_base = Fraction(1, 50)
            packet.pts = packet.dts = number
            packet.duration = 1
            target.mux(packet)
    return path
