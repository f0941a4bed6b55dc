"""The fixtures of the pipeline that these tests share."""

from tests.support.lab import lab  # noqa: F401
