"""Whether an H.264 stream may code the two fields of a frame separately, each in a packet of its own.

An encoder chooses that frame by frame, so only the sequence parameter set (SPS) can rule it out, and PyAV does not
expose its `frame_mbs_only_flag`. The syntax is in ITU-T H.264, section 7.3.2.1.1.
"""

import re

# Profiles whose SPS has a chroma format, bit depths and scaling lists.
HIGH_PROFILES = {44, 83, 86, 100, 110, 118, 122, 128, 134, 135, 138, 139, 244}
CHROMA_444 = 3
# What precedes the content of the first SPS: the start of an `avcC` box, or a start code. Then comes its NAL header.
BEFORE_SPS = re.compile(rb"(?:\A\x01.{7}|\0\0\x01)[\x27\x47\x67]", re.DOTALL)


class Bits:
    """A reader of the codes in a NAL unit. Raises ValueError beyond its end."""

    def __init__(self, data: bytes) -> None:
        self._rest = "".join(f"{byte:08b}" for byte in data.replace(b"\0\0\3", b"\0\0"))

    def fixed(self, count: int) -> int:
        """Read an unsigned integer of `count` bits."""
        bits = self._rest[:count]
        self._rest = self._rest[count:]
        return int(bits, 2)

    def unsigned(self) -> int:
        """Read an Exp-Golomb code."""
        return self.fixed(2 * self._rest.index("1") + 1) - 1

    def signed(self) -> int:
        """Read a signed Exp-Golomb code."""
        code = self.unsigned()
        return (code + 1) // 2 if code % 2 else -code // 2

    def skip(self, count: int) -> None:
        """Skip this many Exp-Golomb codes."""
        for _ in range(count):
            self.unsigned()


def may_have_fields(extradata: bytes) -> bool:
    """Return whether a stream with this header may have fields. True if the header has no valid SPS."""
    start = BEFORE_SPS.search(extradata)
    if start is None:
        return True
    try:
        return not _read_frames_only_flag(Bits(extradata[start.end() :]))
    except ValueError:
        return True


def _read_frames_only_flag(bits: Bits) -> int:
    profile = bits.fixed(8)
    bits.fixed(16)  # constraints and level
    bits.skip(1)  # ID
    if profile in HIGH_PROFILES:
        _skip_pixel_format(bits)
    bits.skip(1)  # size of frame numbers
    _skip_picture_order(bits)
    bits.skip(1)  # reference frames
    bits.fixed(1)  # gaps in frame numbers
    bits.skip(2)  # width and height
    return bits.fixed(1)


def _skip_pixel_format(bits: Bits) -> None:
    is_444 = bits.unsigned() == CHROMA_444
    if is_444:
        bits.fixed(1)  # separate planes
    bits.skip(2)  # bit depths
    bits.fixed(1)  # lossless coding
    if bits.fixed(1):
        for size in [16] * 6 + [64] * (6 if is_444 else 2):
            if bits.fixed(1):
                _skip_scaling_list(bits, size)


def _skip_scaling_list(bits: Bits, size: int) -> None:
    """Skip a list of differences, which ends early at a scale of 0."""
    scale = 8
    for _ in range(size):
        scale = (scale + bits.signed()) % 256
        if not scale:
            return


def _skip_picture_order(bits: Bits) -> None:
    method = bits.unsigned()
    if method == 0:
        bits.skip(1)
    elif method == 1:
        bits.fixed(1)
        bits.skip(2)
        bits.skip(bits.unsigned())
