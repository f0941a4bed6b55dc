"""fsspec requests with retries and exponential backoff. Each failure becomes a one-line error with a remedy.

Clients confuse failure with absence: fsspec's `exists` and `glob` report nothing when a server is down, and its HTTP
`info` raises FileNotFoundError. The store therefore uses only `info`, `ls` and reads, and inspects each error's cause.

Errors from aiohttp, requests, httpx (the Hugging Face client) and botocore are classified without importing them.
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
from typing import Any

from features.errors import FeaturesError, PackageMissing, StoreError, Unreachable
from features.store.commit import DISK_FULL_ERRNOS
from features.utils.process.signal_errors import raise_if_from_handler
from features.utils.readers.safe_read import error_text
from features.utils.text.credentials import expand_login
from features.utils.text.formatting import format_rough_duration
from features.utils.text.urls import redact

LOGGER = logging.getLogger("features")


MAX_ATTEMPTS = 5
INITIAL_BACKOFF = 1.0  # seconds before the first retry; doubles with each attempt
MAX_BACKOFF = 120.0  # if the server asks for a longer wait, give up and report it
TIMEOUT = 30.0  # seconds without data
NOT_FOUND_STATUSES = (404, 410)
BUSY_STATUSES = (408, 429, 503)
# Gateways and restarting servers return 500, 502 and 504 for a few seconds.
RETRYABLE_STATUSES = (*BUSY_STATUSES, 500, 502, 504)
_CONNECTION_ERRNOS = (errno.ECONNRESET, errno.EPIPE)


def http_status(error: BaseException | None) -> int:
    """Return the HTTP status of an error or its cause, or 0 if there was no response."""
    while error is not None:
        response = getattr(error, "response", None)
        if isinstance(response, dict):  # botocore
            status = response.get("ResponseMetadata", {}).get("HTTPStatusCode")
        else:
            status = getattr(error, "status", None) or getattr(response, "status_code", None)
        if isinstance(status, int):
            return status
        if isinstance(error, PermissionError):  # s3fs raises OS errors without their cause
            return 403
        if getattr(error, "errno", None) == errno.EBUSY:
            return 503
        error = error.__cause__
    return 0


def backoff_seconds(error: Exception, attempt: int) -> float:
    """Return the seconds to wait after failed attempt 1, 2, ...: what the server asks for, or else a backoff."""
    headers = getattr(error, "headers", None) or getattr(getattr(error, "response", None), "headers", None)
    asked = (retry_after(headers) or _rate_limit_reset(headers)) if isinstance(headers, Mapping) else 0
    return asked or INITIAL_BACKOFF * 2 ** (attempt - 1)


def _rate_limit_reset(headers: Mapping[str, str]) -> float:
    """Return the seconds until the exhausted quotas in `RateLimit`, such as `"resolvers";r=0;t=100`, are renewed."""
    quotas = [dict(re.findall(r";\s*(\w+)\s*=\s*(\d{1,9})", each)) for each in headers.get("RateLimit", "").split(",")]
    return max((float(quota.get("t", 0)) for quota in quotas if quota.get("r") == "0"), default=0.0)


def retry_after(headers: Mapping[str, str]) -> float:
    """Parse `Retry-After` (seconds or a date) into seconds. Returns 0 if it is missing, invalid or in the past."""
    text = headers.get("Retry-After", "").strip()
    if text.isdecimal():
        return float(text)
    with suppress(ValueError, OverflowError):
        return max(0.0, math.ceil(parsedate_to_datetime(text).timestamp() - time.time()))
    return 0.0


def wait_before_retry(address: str, seconds: float) -> None:
    """Sleep before the next attempt, with a warning if the wait is long."""
    if seconds > 10:
        LOGGER.warning("%s is busy; retrying in %s", redact(address), format_rough_duration(seconds))
    time.sleep(seconds)


def is_retryable(error: Exception, attempt: int) -> bool:
    """Return whether a request is worth retrying. Timeouts are slow, so only the first attempt's is retried."""
    if status := http_status(error):
        return status in RETRYABLE_STATUSES
    return is_connection_lost(error) or (isinstance(error, TimeoutError) and attempt == 1)


def is_connection_lost(error: Exception) -> bool:
    """Return whether the connection closed before the response was complete."""
    if isinstance(error, ConnectionResetError | BrokenPipeError) or getattr(error, "errno", None) in _CONNECTION_ERRNOS:
        return True
    client = sys.modules.get("aiohttp")
    return client is not None and isinstance(error, client.ClientPayloadError | client.ServerDisconnectedError)


_WEB = re.compile(r"(?:^|::)(https?)://")


def is_http_url(address: str) -> bool:
    """Return whether the URL is HTTP(S). Such servers may not list folders and may respond with HTML pages."""
    return _WEB.search(address) is not None


def open_filesystem(address: str) -> tuple[Any, str]:
    """Return the fsspec file system of a URL and the path within it."""
    web = _WEB.search(address)
    try:
        from fsspec.core import url_to_fs

        # fsspec's own retries would multiply ours, and wait without a word.
        options = {web[1]: {"get_client": _web_client, "retries": 0}} if web else {}
        filesystem, path = url_to_fs(expand_login(address), **options)
    except ImportError as error:
        advice = "pip install 'fsspec[http]', plus s3fs for s3:// or huggingface_hub for hf://"
        raise PackageMissing(f"{address} cannot be reached ({error}); {advice}") from error
    except ValueError as error:
        raise StoreError(f"{address} cannot be reached ({error}); check the URL") from _safe_cause(address, error)
    return filesystem, path


def _safe_cause(address: str, error: Exception) -> Exception | None:
    """Return the error to chain as the cause, or None if the URL has credentials, which client errors repeat."""
    return error if redact(address) == address else None


async def _web_client(**options: Any) -> Any:
    """Create an aiohttp session that honours proxy variables and ~/.netrc, like pip and curl."""
    import aiohttp

    defaults = {
        # The default total timeout of five minutes is too short for a large file and too long for a dead server.
        "timeout": aiohttp.ClientTimeout(total=None, sock_connect=TIMEOUT, sock_read=TIMEOUT),
        "trust_env": True,
        # A byte range of a compressed response cannot be decoded.
        "headers": {"Accept-Encoding": "identity"},
    }
    return aiohttp.ClientSession(**{**defaults, **options})


def call_with_retries[ResponseT](address: str, ask: Callable[[], ResponseT], tries: int = MAX_ATTEMPTS) -> ResponseT:
    """Call `ask`, which sends a request to `address`, up to `tries` times and return its result.

    Raises FileNotFoundError if the file does not exist, OSError if a local disk is full, and Unreachable otherwise.
    """
    attempt = 1
    while True:
        try:
            return ask()
        except FeaturesError:
            raise
        except Exception as error:
            raise_if_from_handler(error)
            if getattr(error, "errno", None) in DISK_FULL_ERRNOS:  # a local disk, not the server's
                raise
            cause, chained = _underlying_error(error), _safe_cause(address, error)
            if isinstance(cause, FileNotFoundError) or http_status(cause) in NOT_FOUND_STATUSES:
                raise FileNotFoundError(errno.ENOENT, "no such file", redact(address)) from chained
            seconds = backoff_seconds(cause, attempt)
            if attempt == tries or seconds > MAX_BACKOFF or not is_retryable(cause, attempt):
                raise _unreachable_error(address, cause, seconds) from chained
        wait_before_retry(address, seconds)
        attempt += 1


def _underlying_error(error: Exception) -> Exception:
    """Return the underlying error: clients wrap other failures in FileNotFoundError."""
    cause = error.__cause__
    if isinstance(error, FileNotFoundError) and isinstance(cause, Exception) and not isinstance(cause, LookupError):
        return cause
    return error


def _unreachable_error(address: str, error: Exception, seconds: float) -> Unreachable:
    if type(error).__name__ == "NoCredentialsError":  # botocore needs credentials even for a public bucket
        advice = "set FSSPEC_S3_ANON=true to read a public bucket, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
        return Unreachable(f"{address}: no AWS credentials were found; {advice}", refused=True)
    status = http_status(error)
    reason = getattr(error, "message", None)
    detail = f"{status} {reason}".strip() if status and isinstance(reason, str) else error_text(error)
    wait_advice = f"wait {format_rough_duration(seconds)}" if seconds > MAX_BACKOFF else "wait a few minutes"
    problem, advice = "cannot be reached", "check the URL, credentials and network"
    if status in (401, 407):
        problem, advice = "requires a login", "check your credentials and the URL"
    elif status == 403:
        problem, advice = "denied access", "check the URL and credentials, or contact its owner"
    elif status in BUSY_STATUSES:
        problem, advice = "is busy", wait_advice
    elif status in (405, 501):
        problem, advice = "does not support this request", "check the URL"
    elif status >= 500:
        problem, advice = "returned a server error", f"{wait_advice} or contact its owner"
    elif isinstance(error, TimeoutError):
        problem, detail = "timed out", f"no data for {TIMEOUT:.0f} s"
    elif is_connection_lost(error):
        problem, detail = "sent an incomplete response", "the connection closed early"
    text = f"{address} {problem} ({detail}); {advice}, then rerun the command to resume"
    return Unreachable(text, refused=400 <= status < 500 and status not in BUSY_STATUSES)


def web_page_error(address: str) -> Unreachable:
    """Build the error for an HTML page (a login, proxy or error page) received instead of a file."""
    advice = "check the URL, or open it in a browser to see whether it requires a login"
    return Unreachable(f"{address} is a web page, not a store file; {advice}", refused=True)
