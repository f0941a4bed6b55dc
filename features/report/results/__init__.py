"""The results of an evaluation as text, rows, LaTeX and figures."""
