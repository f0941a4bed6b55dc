"""The targets of the GPU path, as ratios within one run, and their table."""

from collections.abc import Iterator

from bench.gpu.settings import Row

Results = dict[str, dict[str, Row]]  # group -> case -> row
# A label, its group, and the prefix of its cases.
NETWORKS = (
    ("RAFT-large, 480p", "raft-large-480p", ""),
    ("RAFT-large, 1080p", "raft-large-1080p", ""),
    ("I3D, one crop", "i3d", "one crop: "),
    ("I3D, ten crops", "i3d", "ten crops: "),
)
STAGE_PEERS = {"flow": "plain", "clips-ten-crops": "plain", "boxes": "call per frame", "poses": "call per frame"}
TRAINING_RATIOS = {"train-stgnf": 10, "train-lbrspr": 2}
LEGEND = """\
"A / B" says how many times as fast A is as B. "As shipped" has the options of the config `chain`, and "as documented"
PyTorch's defaults. Each "error" above is relative to our own result, for a network in float32."""
CPU_NOTE = "These are tiny sizes on a CPU, which say nothing about the targets."


def at_least(measure: str, value: float | None, least: float) -> Row:
    return {"measure": measure, "value": value, "target": f">= {least}", "met": value is not None and value >= least}


def ratio(numerator: float | None, denominator: float | None) -> float | None:
    return numerator / denominator if numerator and denominator else None


def times_of(rows: dict[str, Row], prefix: str) -> dict[str, float]:
    """Return the milliseconds of the cases with this prefix that succeeded, by the rest of their names."""
    return {
        name.removeprefix(prefix): row["ms"] for name, row in rows.items() if name.startswith(prefix) and "ms" in row
    }


def network_targets(label: str, rows: dict[str, Row], prefix: str) -> Iterator[Row]:
    times = times_of(rows, prefix)
    ours = times_of(rows, f"{prefix}ours ")
    # Without the compiled peer, PyTorch's best is unknown.
    best_peer = min(ms for name, ms in times.items() if not name.startswith("ours")) if "compiled" in times else None
    yield at_least(f"{label}: our fastest / PyTorch's best", ratio(best_peer, min(ours.values(), default=None)), 2)

    shipped = next((ms for name, ms in ours.items() if rows[f"{prefix}ours {name}"]["as_shipped"]), None)
    yield at_least(f"{label}: as shipped / as documented", ratio(times.get("documented"), shipped), 3)


def stage_targets(group: str, rows: dict[str, Row]) -> Iterator[Row]:
    peer = STAGE_PEERS[group]
    speeds = [rows.get(case, {}).get("frames_per_second") for case in ("ours", peer)]
    yield at_least(f"{group}: ours / {peer}", ratio(*speeds), 2)
    if peer == "plain":
        yield at_least(f"{group}: the GPU is busy", rows.get("ours", {}).get("gpu_busy"), 0.85)


def training_targets(group: str, rows: dict[str, Row]) -> Iterator[Row]:
    plain = rows.get("plain", {}).get("ms")
    ours = times_of(rows, "ours ")
    least = TRAINING_RATIOS[group]
    yield at_least(f"{group}: our fastest / plain", ratio(plain, min(ours.values(), default=None)), least)
    yield at_least(f"{group}: our float32 / plain", ratio(plain, ours.get("float32")), least)


def limit_targets(results: Results) -> Iterator[Row]:
    for feature, row in results.get("cold-start", {}).items():
        seconds = row.get("seconds")
        is_met = seconds is not None and seconds < 20
        yield {"measure": f"{feature}: seconds to the first batch", "value": seconds, "target": "< 20", "met": is_met}
    for feature, row in results.get("memory-cap", {}).items():
        runs = row.get("runs", False)
        yield {"measure": f"{feature}: 1080p within 8 GB", "value": runs, "target": "runs", "met": runs}


def list_targets(results: Results) -> list[Row]:
    """Return the targets of the groups that ran. A `value` is None if a case that it needs is missing."""
    targets = []
    for label, group, prefix in NETWORKS:
        if group in results:
            targets += network_targets(label, results[group], prefix)
    for group, rows in results.items():
        if group in STAGE_PEERS:
            targets += stage_targets(group, rows)
        elif group in TRAINING_RATIOS:
            targets += training_targets(group, rows)
    return [*targets, *limit_targets(results)]


def format_value(value: float | bool | None) -> str:
    if isinstance(value, bool):
        return "yes" if value else "no"
    return "-" if value is None else f"{value:.2f}"


def format_verdict(row: Row) -> str:
    if row["value"] is None:
        return "not measured"
    return "met" if row["met"] else "NOT MET"


def format_targets(targets: list[Row], on_gpu: bool) -> str:
    """Return the table of targets. Tiny sizes on a CPU get no verdicts."""
    lines = [LEGEND if on_gpu else f"{CPU_NOTE}\n{LEGEND}", "", f"{'measure':52} {'value':>7}  target"]
    for row in targets:
        verdict = format_verdict(row) if on_gpu else ""
        lines.append(f"{row['measure']:52} {format_value(row['value']):>7}  {row['target']:8} {verdict}".rstrip())
    return "\n".join(lines)


def format_case(name: str, row: Row) -> str:
    """Return a case's main result on one line."""
    if "error" in row:
        return f"  {name:28} FAILED: {row['error']}"
    formats = {
        "ms": "{:.3f} ms per {per}",
        "frames_per_second": "{:.0f} frames/s",
        "cpu_ms_per_frame": "{:.1f} CPU ms",
        "gpu_busy": "{:.0%} busy",
        "relative_error": "error {:.0e}",
        "jobs_at_once": "{seconds:.1f} s",
        "runs": "runs with a batch of {batch}",
    }
    parts = [text.format(row[key], **row) for key, text in formats.items() if row.get(key) is not None]
    if row.get("same_bits") is False:
        parts.append("TWO RUNS DIFFER")
    return f"  {name:28} {', '.join(parts)}"
