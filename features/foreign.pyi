"""Old path of `features.utils.safe_read`, for editors and type checkers. `features._compat` serves it at run time."""

from features.utils.safe_read import reading

__all__ = ["reading"]
