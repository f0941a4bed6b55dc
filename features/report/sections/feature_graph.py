"""Left-to-right layout of the DAG of features and models, which `features.html` draws as SVG."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from statistics import fmean

from features.report.feature_data import FeatureNode

NODE_WIDTH, NODE_HEIGHT = 150, 82  # of a node, in CSS pixels
COLUMN_GAP, ROW_GAP = 27, 14
LANE_HEIGHT = 4  # height reserved for an edge that crosses a column


@dataclass(frozen=True)
class GraphLayout:
    """Nodes with their upper left corners (x, y), and edges as SVG paths."""

    nodes: Sequence[tuple[FeatureNode, int, int]]
    edges: Sequence[str]
    width: int
    height: int


def direct_inputs(nodes: Sequence[FeatureNode]) -> list[list[int]]:
    """Return the indices of each node's inputs after transitive reduction.

    `nodes` must be in topological order.
    """
    features = {node.name: index for index, node in enumerate(nodes) if not node.is_model}
    ancestors: list[set[int]] = []
    direct = []
    for node in nodes:
        inputs = {features[name] for name in node.inputs if name in features}
        implied = {ancestor for index in inputs for ancestor in ancestors[index]}
        ancestors.append(inputs | implied)
        direct.append(sorted(inputs - implied))
    return direct


def layout_graph(nodes: Sequence[FeatureNode]) -> GraphLayout:
    """Place each node one column to the right of its last input. Edges never pass through a node."""
    inputs = direct_inputs(nodes)
    columns = _columns(nodes, inputs)
    parents: dict[int, list[int]] = {index: [] for index in range(len(nodes))}
    routes = []
    for target, sources in enumerate(inputs):
        for source in sources:
            route = [source]
            for column in range(columns[source] + 1, columns[target]):  # a lane in each column between them
                parents[len(columns)] = [route[-1]]
                route.append(len(columns))
                columns.append(column)
            parents[target].append(route[-1])
            routes.append([*route, target])
    heights = [NODE_HEIGHT if index < len(nodes) else LANE_HEIGHT for index in range(len(columns))]
    middles = _middles(columns, parents, heights)
    lefts = [1 + column * (NODE_WIDTH + COLUMN_GAP) for column in columns]
    return GraphLayout(
        [(node, lefts[index], middles[index] - NODE_HEIGHT // 2) for index, node in enumerate(nodes)],
        [_path([(lefts[index], middles[index]) for index in route]) for route in routes],
        max(lefts, default=0) + NODE_WIDTH + 1,
        max((middles[index] + height // 2 for index, height in enumerate(heights)), default=0) + 1,
    )


def _columns(nodes: Sequence[FeatureNode], inputs: Sequence[Sequence[int]]) -> list[int]:
    """Return the column of each node. Models that did not run have no inputs and go in the last column."""
    columns: list[int] = []
    for sources in inputs:
        columns.append(max((columns[source] + 1 for source in sources), default=0))
    last = max(columns, default=0)
    return [last if node.is_model and not node.inputs else column for node, column in zip(nodes, columns, strict=True)]


def _middles(columns: Sequence[int], parents: Mapping[int, Sequence[int]], heights: Sequence[int]) -> dict[int, int]:
    """Return the vertical centre of each node and lane: level with its parents, or the nearest free spot below."""
    middles: dict[int, int] = {}
    for column in range(max(columns, default=-1) + 1):
        members = [index for index, own in enumerate(columns) if own == column]
        wanted = {index: fmean(middles[parent] for parent in parents[index]) for index in members if parents[index]}
        top = 1
        for index in sorted(members, key=lambda index: wanted.get(index, float("inf"))):
            middles[index] = max(top + heights[index] // 2, round(wanted.get(index, 0)))
            top = middles[index] + heights[index] // 2 + ROW_GAP
    return middles


def _path(stops: Sequence[tuple[int, int]]) -> str:
    """Return an SVG path through the (left, middle) points of a source, its lanes and its target."""
    parts = [f"M{stops[0][0] + NODE_WIDTH} {stops[0][1]}"]
    for (left, start), (end_x, end) in pairwise(stops):
        bend = left + NODE_WIDTH + COLUMN_GAP // 3
        parts.append(f"H{left + NODE_WIDTH}C{bend + 3} {start} {bend - 3} {end} {end_x - 7} {end}")
    return "".join(parts)
