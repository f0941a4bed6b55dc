"""Asks servers through fsspec. Busy ones are waited for, and each failure becomes one line with what to do.

Clients take failures for absence: `exists` and `glob` of fsspec say so of a server that is down, and `info` of its web
client raises FileNotFoundError. So only `info`, `ls` and reading are used, and the cause of an error counts.

The errors of aiohttp, requests, httpx (the hub's client) and botocore are understood, and none of them is imported.
"""

import errno
import logging
import math
import re
import sys
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from email.utils import parsedate_to_datetime
from typing import Any, TypeVar

from features.errors import FeaturesError, PackageMissing, StoreError, Unreachable
from features.store.commit import FULL
from features.utils.credentials import expand_login
from features.utils.formatting import roughly
from features.utils.safe_read import error_text
from features.utils.urls import redact

LOGGER = logging.getLogger("features")

# What a failed answer says: its status, whether to ask again, and when.

TRIES = 5
PAUSE = 1.0  # seconds before the second try; each later one waits twice as long
LONGEST_PAUSE = 120.0  # who is asked to wait longer gives up, and says for how long
TIMEOUT = 30.0  # seconds without a byte
ABSENT = (404, 410)
BUSY = (408, 429, 503)
# Gateways and servers that start again give the others for seconds.
PASSING = (*BUSY, 500, 502, 504)
_BROKEN = (errno.ECONNRESET, errno.EPIPE)


def status_of(error: BaseException | None) -> int:
    """The status of HTTP that an error, or its cause, tells. 0 if there was no answer."""
    while error is not None:
        response = getattr(error, "response", None)
        if isinstance(response, dict):  # of botocore
            found = response.get("ResponseMetadata", {}).get("HTTPStatusCode")
        else:
            found = getattr(error, "status", None) or getattr(response, "status_code", None)
        if isinstance(found, int):
            return found
        if isinstance(error, PermissionError):  # s3fs gives errors of the system without their cause
            return 403
        if getattr(error, "errno", None) == errno.EBUSY:
            return 503
        error = error.__cause__
    return 0


def pause(error: Exception, attempt: int) -> float:
    """Seconds to wait after a failed attempt (1, 2, ...): what the server asks for, or else a time that grows."""
    headers = getattr(error, "headers", None) or getattr(getattr(error, "response", None), "headers", None)
    return (retry_after(headers) if isinstance(headers, Mapping) else 0) or PAUSE * 2 ** (attempt - 1)


def retry_after(headers: Mapping[str, str]) -> float:
    """The seconds that `Retry-After` asks for, as a number or as a date. 0 if it does not say, or says now."""
    text = headers.get("Retry-After", "").strip()
    if text.isdecimal():
        return float(text)
    with suppress(ValueError, OverflowError):
        return max(0.0, math.ceil(parsedate_to_datetime(text).timestamp() - time.time()))
    return 0.0


def wait(address: str, seconds: float) -> None:
    """Wait before the next try. Who waits long is told why."""
    if seconds > 10:
        LOGGER.warning("%s is busy; it is asked again in %s", redact(address), roughly(seconds))
    time.sleep(seconds)


def may_pass(error: Exception, attempt: int) -> bool:
    """True if the same question may soon get an answer. A silent server is asked twice: each time takes long."""
    if status := status_of(error):
        return status in PASSING
    return is_broken(error) or (isinstance(error, TimeoutError) and attempt == 1)


def is_broken(error: Exception) -> bool:
    """True if the connection ended before the answer did."""
    if isinstance(error, ConnectionResetError | BrokenPipeError) or getattr(error, "errno", None) in _BROKEN:
        return True
    client = sys.modules.get("aiohttp")
    return client is not None and isinstance(error, client.ClientPayloadError | client.ServerDisconnectedError)


# Asking.

Answer = TypeVar("Answer")
_WEB = re.compile(r"(?:^|::)(https?)://")


def is_web(address: str) -> bool:
    """True for a web server: it may list no folders, and answer with pages for people."""
    return _WEB.search(address) is not None


def remote(address: str) -> tuple[Any, str]:
    """The fsspec file system of an address, and the path in it."""
    web = _WEB.search(address)
    try:
        from fsspec.core import url_to_fs

        system, path = url_to_fs(expand_login(address), **({web[1]: {"get_client": _web_client}} if web else {}))
    except ImportError as error:
        advice = "pip install 'fsspec[http]', also s3fs for s3://, huggingface_hub for hf://"
        raise PackageMissing(f"{address} cannot be reached ({error}); {advice}") from error
    except ValueError as error:
        raise StoreError(f"{address} cannot be reached ({error}); check the address") from _shown_cause(address, error)
    return system, path


def _shown_cause(address: str, error: Exception) -> Exception | None:
    """The cause for a traceback. None if the URL has credentials: the errors of clients repeat it as it is."""
    return error if redact(address) == address else None


async def _web_client(**options: Any) -> Any:
    """aiohttp's client, which uses proxies of the environment and logins of ~/.netrc, as pip and curl do."""
    import aiohttp

    ours = {
        # By default a whole answer may take five minutes: too few for a large file, too many for a dead server.
        "timeout": aiohttp.ClientTimeout(total=None, sock_connect=TIMEOUT, sock_read=TIMEOUT),
        "trust_env": True,
        # A part of a compressed file cannot be unpacked.
        "headers": {"Accept-Encoding": "identity"},
    }
    return aiohttp.ClientSession(**{**ours, **options})


def answer(address: str, ask: Callable[[], Answer], tries: int = TRIES) -> Answer:
    """What `ask` returns, which asks the server of an address. It is called up to `tries` times.

    Raises FileNotFoundError if nothing is there, OSError if a disk here is full, and Unreachable for all else.
    """
    attempt = 1
    while True:
        try:
            return ask()
        except FeaturesError:
            raise
        except Exception as error:
            if getattr(error, "errno", None) in FULL:  # the disk of this machine
                raise
            cause, shown = _cause(error), _shown_cause(address, error)
            if isinstance(cause, FileNotFoundError) or status_of(cause) in ABSENT:
                raise FileNotFoundError(errno.ENOENT, "there is no such file", redact(address)) from shown
            seconds = pause(cause, attempt)
            if attempt == tries or seconds > LONGEST_PAUSE or not may_pass(cause, attempt):
                raise _unreachable(address, cause, seconds) from shown
        wait(address, seconds)
        attempt += 1


def _cause(error: Exception) -> Exception:
    """What an error stands for. Behind a FileNotFoundError, clients hide other failures."""
    cause = error.__cause__
    if isinstance(error, FileNotFoundError) and isinstance(cause, Exception) and not isinstance(cause, LookupError):
        return cause
    return error


def _unreachable(address: str, error: Exception, seconds: float) -> Unreachable:
    if type(error).__name__ == "NoCredentialsError":  # of botocore, which needs a login even for a public bucket
        advice = "set FSSPEC_S3_ANON=true to read a public bucket, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
        return Unreachable(f"{address}: no AWS credentials were found; {advice}", refused=True)
    status, reason = status_of(error), getattr(error, "message", None)
    said = f"{status} {reason}".strip() if status and isinstance(reason, str) else error_text(error)
    later = f"wait {roughly(seconds)}" if seconds > LONGEST_PAUSE else "wait some minutes"
    what, advice = "cannot be reached", "check address, login and network"
    if status in (401, 407):
        what, advice = "asks for a login", "check your login and the address"
    elif status == 403:
        what, advice = "refuses this", "check address and login, or ask its owner"
    elif status in BUSY:
        what, advice = "is busy", later
    elif status in (405, 501):
        what, advice = "cannot do this", "check the address"
    elif status >= 500:
        what, advice = "fails", f"{later}, or tell its owner"
    elif isinstance(error, TimeoutError):
        what, said = "does not answer", f"nothing came for {TIMEOUT:.0f} s"
    elif is_broken(error):
        what, said = "breaks its answers off", "the connection ended too early"
    text = f"{address} {what} ({said}); {advice}, then say the same again: it goes on where it ended"
    return Unreachable(text, refused=400 <= status < 500 and status not in BUSY)


def page(address: str) -> Unreachable:
    """The error for a page for people in place of a file: of a login, a proxy, or an error that is not called one."""
    advice = "open it in a browser, it may ask for a login; or check the address"
    return Unreachable(f"{address} is a web page, not a file of a store; {advice}", refused=True)
