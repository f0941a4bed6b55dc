"""Old path of `features.validation`, for editors and type checkers. `features._compat` serves it at run time."""

from features.validation import require_known as only_known

__all__ = ["only_known"]
