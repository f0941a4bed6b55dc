"""Errors of a stream after which it is not reopened."""

from features.errors import Transient


class IncompleteDownload(Transient):
    """A video file at a URL broke off. Reconnecting would repeat it from the start."""
