"""Analysis of third-party features and scores: the `match`, `diff` and `audit` commands."""
