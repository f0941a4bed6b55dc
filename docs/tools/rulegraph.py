"""Draws docs/images/rulegraph.svg from Snakemake's own rule graph. Graphviz is needed only when the graph changes."""

import html
import re
import subprocess
import sys
import tempfile
from pathlib import Path

PROJECT = Path(__file__).parents[2]
IMAGE = PROJECT / "docs/images/rulegraph.svg"
# The shipped chain, plus the default model and its feature, and a trainer that reads an export.
MODELS = "[unusual, lbrspr, stgnf, arnet, {name: repository, trainer: RTFM}]"
OVERRIDES = ("root=videos", "features={motion: dis}", f"models={MODELS}")
# A dry run decodes nothing, so placeholders will do.
VIDEOS = ("train/normal/a.mp4", "train/abnormal/b.mp4", "test/c.mp4")
STYLE = """
rankdir=LR; bgcolor=white; ranksep=0.3; nodesep=0.2
node [shape=box, style="rounded,filled", fillcolor="#e8eef7", color="#5b7aa6"]
node [fontname=Helvetica, fontsize=11, height=0.3]
edge [color="#8a8a8a", arrowsize=0.6]
"""
Edges = set[tuple[str, str]]


def workflow_edges() -> Edges:
    """Return the edges of `snakemake --rulegraph`, without the target rule `all`."""
    with tempfile.TemporaryDirectory() as folder:
        for name in VIDEOS:
            path = Path(folder, "videos", name)
            path.parent.mkdir(parents=True)
            path.write_text(name, encoding="utf-8")
        files = ["--snakefile", str(PROJECT / "Snakefile"), "--configfile", str(PROJECT / "config/chain-small.yaml")]
        command = [sys.executable, "-m", "snakemake", "--rulegraph", *files, "--config", *OVERRIDES]
        dot = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True).stdout
    rules = dict(re.findall(r'(\d+)\[label = "(\w+)"', dot))
    return {(rules[a], rules[b]) for a, b in re.findall(r"(\d+) -> (\d+)", dot) if rules[b] != "all"}


def drawn_edges() -> Edges:
    """Return the edges in the committed image."""
    svg = html.unescape(IMAGE.read_text(encoding="utf-8")) if IMAGE.exists() else ""
    return set(re.findall(r"<title>(\w+)->(\w+)</title>", svg))


def update_image() -> None:
    """Redraw the image if the workflow's graph differs from it."""
    edges = workflow_edges()
    if edges != drawn_edges():
        dot = "digraph rules {" + STYLE + "".join(f"{a} -> {b}\n" for a, b in sorted(edges)) + "}"
        subprocess.run(["dot", "-Tsvg", "-o", str(IMAGE)], input=dot, text=True, check=True)


if __name__ == "__main__":
    update_image()
