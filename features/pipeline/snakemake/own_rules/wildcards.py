"""The names of videos as values of the wildcard `{video}`."""

import os
import re

_UNSAFE = re.compile(
    r"""
      [{}<>]                       # Snakemake expands these in a path
    | [,'"]                        # and splits or strips a job's wildcards at these
    | [$`\\;|&*?]                  # a shell would run or expand the rest of the name
    | [\x00-\x1f\x7f\ud800-\udfff] # control characters, and bytes that are not UTF-8
    | %(?=[0-9A-Fa-f]{2})          # only where it could be taken for an escape
    | (?<![^/])(?:/|\.(?=\.?(?:/|\Z)))  # `/a`, `a//b`, `./a` and `../a` would name another folder
    """,
    re.VERBOSE,
)


def wildcard_value(video: str) -> str:
    """Percent-encode the characters of a video's name that a rule's path cannot hold.

    >>> wildcard_value("test/läufer 1"), wildcard_value("a{b},c"), wildcard_value("../50%")
    ('test/läufer 1', 'a%7Bb%7D%2Cc', '%2E./50%')
    """
    return _UNSAFE.sub(lambda match: "".join(f"%{byte:02X}" for byte in os.fsencode(match[0])), video)
