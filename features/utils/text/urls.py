"""Redaction of credentials in URLs. Every message that may contain a URL goes through `redact`."""

import re
from collections.abc import Iterable, Iterator

MASK = "***"
# Query parameters that select a stream or a file. The value of any other one may be a token or a signature.
_PUBLIC = "channel|chn|subtype|stream|streamid|profile|resolution|fps|videocodec|action|id|export|download|confirm|raw"
_PUBLIC_PARAMETER = re.compile(rf"(?:{_PUBLIC})=[\w.-]*", re.IGNORECASE)
_PARAMETER = re.compile(r"[^&#?]+")
_PARAMETER_NAME = re.compile(r"[\w.-]{1,64}=(?=[^=])")
# Some cameras take the login in the path: `/user=admin_password=secret_channel=1_stream=0.sdp`. The password may
# contain the separator, so the login ends only at a known parameter.
_LOGIN = re.compile(
    r"(?:user(?:name|id)?|usr|login\w{0,4}|pass(?:word|wd)?|pwd?|token|key|secret|auth|sig(?:nature)?)(?:=|%3D)"
    rf"(.*?)(?=[&;_](?:{_PUBLIC})=|$)",
    re.IGNORECASE,
)
# What follows `://`. A password may contain spaces: `user:` without a port number continues to an `@` in its line.
# `pathlib` turns the `//` of a URL that was given for a path into `/`.
_URL_BODY = re.compile(
    r"(://|\b(?:rt[sm]ps?|https?|s?ftp|s3):/(?!/))((?:[^\s/:\[]*:(?!\d*(?:[/?#]|[:;,.)'\"]*\s))(?:(?!://)[^@\n]){0,256}@)?\S*)"
)
_HAS_LOGIN = re.compile(r"(?!\[)[^/?#]*[:@]")
_CLOSING_PUNCTUATION = ":;,.)]>'\"`"

Span = tuple[int, int]


def redact(text: str) -> str:
    """Replace the credentials of every URL in a text with `***`.

    Hides user names, passwords, query values and logins in the path. Passwords need not be percent-encoded. Where a
    URL is ambiguous, as in `http://host:80/a@b`, it hides too much rather than too little.

    >>> redact("rtsp://admin:p@ss/w#rd@camera:554/live: timed out")
    'rtsp://***@camera:554/live: timed out'
    >>> redact("https://example.org/model.pt?download=1&signature=abc")
    'https://example.org/model.pt?download=1&signature=***'
    >>> redact("rtsp://camera/user=admin&password=secret&channel=1")
    'rtsp://camera/user=***&channel=1'
    """
    return _URL_BODY.sub(_redact_match, text)


def without_credentials(url: str) -> str:
    """Return a shareable URL: remove its login and mask any other credentials.

    >>> without_credentials("https://ann:secret@example.org/store")
    'https://example.org/store'
    """
    return redact(url).replace(f"://{MASK}@", "://")


def _redact_match(match: re.Match[str]) -> str:
    """Mask the secrets in a matched URL, keeping any trailing punctuation."""
    body = match[2].rstrip(_CLOSING_PUNCTUATION)
    return f"{match[1]}{_mask_spans(body, _secret_spans(body))}{match[2][len(body) :]}"


def _secret_spans(body: str) -> Iterator[Span]:
    """Yield every span of a scheme-less URL that is secret under some way of parsing it. Spans may overlap."""
    last_at = body.rfind("@")
    # A URL may contain another one, as in `simplecache::https://...` or `/proxy/rtsp://...`.
    starts = (0, *(nested.end() for nested in re.finditer("://", body)))
    start = next((start for start in starts if start < last_at and _HAS_LOGIN.match(body, start)), None)
    if start is not None:
        yield start, last_at
    yield from (login.span(1) for login in _LOGIN.finditer(body))
    yield from _query_spans(body, 0 if start is None else last_at)


def _query_spans(body: str, host: int) -> Iterator[Span]:
    """Yield the spans of query and fragment values. A `?` or `#` before `host` counts only if `name=` follows."""
    marks = (mark.end() for mark in re.finditer("[?#]", body))
    start = next((end for end in marks if _PARAMETER_NAME.match(body, end) or (end > host and body[end - 1] == "?")), 0)
    if not start:
        return
    for parameter in _PARAMETER.finditer(body, start):
        if not _PUBLIC_PARAMETER.fullmatch(parameter[0]):
            name = _PARAMETER_NAME.match(body, *parameter.span())
            yield name.end() if name else parameter.start(), parameter.end()


def _mask_spans(text: str, spans: Iterable[Span]) -> str:
    parts: list[str] = []
    position = 0
    for start, stop in sorted(span for span in spans if span[0] < span[1]):
        if start > position or not parts:
            parts += [text[position:start], MASK]
        position = max(position, stop)
    return "".join([*parts, text[position:]])
