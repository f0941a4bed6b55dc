"""Credentials from environment variables, as in `rtsp://admin:${CAMERA_PASSWORD}@camera/live`.

Variables are expanded only when a connection is opened, so their values never appear in a command line, message or
file.
"""

import os
import re
from urllib.parse import quote

from features.errors import ConfigError

_VARIABLE = re.compile(r"\$\{([A-Za-z_]\w*)\}", re.ASCII)
_LOGIN = re.compile(r"(?<=://)[^/?#]*(?=@)")
# `user:pass/word@host`: what follows the colon is not a port, so it can only be a password that lacks its encoding.
_UNENCODED_PASSWORD = re.compile(r"^(\w+://[^/?#:@\[]*:)(?!\d*(?:[/?#]|$))([^/?#@]*[/?#].*)(?=@)")


def variable_names(url: str) -> list[str]:
    """Return the names of the environment variables that a URL refers to."""
    return _VARIABLE.findall(url)


def expand_camera_url(source: str) -> str:
    """Expand the variables in a camera URL, which may itself be a single variable. Paths are returned unchanged.

    Raises ConfigError if a variable is not set.
    """
    if whole := _VARIABLE.fullmatch(source):
        return _encode_password(_require_env_variable(whole[1]))
    return _encode_password(_expand_variables(source)) if "://" in source else source


def expand_login(url: str) -> str:
    """Expand the variables in the login of a store URL. Raises ConfigError if one is not set.

    The rest of the URL is not expanded, because it contains file names chosen by the server.
    """
    url = _encode_password(url) if not variable_names(url) else url
    scheme_end = re.match(r"(?:\w+::)*\w+://", url)
    login = _LOGIN.match(url, scheme_end.end()) if scheme_end else None
    return url[: login.start()] + _expand_variables(login[0]) + url[login.end() :] if login else url


def _expand_variables(text: str) -> str:
    return _VARIABLE.sub(lambda variable: quote(os.fsencode(_require_env_variable(variable[1])), safe=""), text)


def _require_env_variable(name: str) -> str:
    if not os.environ.get(name):
        raise ConfigError(f"the URL refers to the environment variable {name}, which is not set; export it")
    return os.environ[name]


def _encode_password(url: str) -> str:
    """Percent-encode a password that contains `/`, `?` or `#`, or clients would parse the user name as the host."""
    return _UNENCODED_PASSWORD.sub(lambda match: match[1] + quote(match[2], safe="%"), url)
