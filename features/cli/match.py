"""Identify the recipe behind precomputed features.

A feature set written by `features publish` (a folder or URL) records its recipe, which is compared with your config.

For plain clip feature files, this reports shapes, value ranges, crop order and how the clips were cut. Given videos and
weights, it recomputes a few videos with every plausible preset and ranks the presets by their distance to the files.
"""

import argparse
import shlex
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from features.cli.provenance import format_recipe_line
from features.cli.shared import arguments, configs, output
from features.errors import ConfigError, FeaturesError
from features.forensics.match_store import PublishedRecipe, is_store, published_recipes
from features.store.inspection.provenance import iter_weights
from features.store.inspection.recipe_diff import RecipeDifference, diff_metadata, format_value
from features.store.library import Library
from features.utils.text.formatting import format_count, printable
from features.utils.text.urls import redact

if TYPE_CHECKING:
    from features.forensics.match import MatchResult, RankedCandidate

EXAMPLE = """
features match hf://datasets/ann/ped2-flow
features match SH_Train_ten_crop_i3d
features match SH_Train_ten_crop_i3d --frames frames.txt
features match SH_Train_ten_crop_i3d --videos /data/shanghaitech -n 5 --weights i3d_baseline_32x2_IN_pretrain_400k.pkl
"""
DEFAULT_CLIPS = 16


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument(
        "published",
        metavar="PUBLISHED",
        help="a published feature set, a feature file, or a folder of files named like the videos",
    )
    parser.add_argument("--videos", type=Path, metavar="DIR", help="folder of the source videos")
    parser.add_argument(
        "-n",
        type=arguments.positive,
        metavar="VIDEOS",
        help="number of videos to examine (default: 5, or 100 without --videos)",
    )
    parser.add_argument("--weights", type=Path, nargs="*", default=[], metavar="FILE", help="weight files to try")
    parser.add_argument(
        "--clips",
        type=arguments.natural,
        default=DEFAULT_CLIPS,
        metavar="N",
        help=f"compare only the first N clips of each video (default: {DEFAULT_CLIPS}; 0: all)",
    )
    parser.add_argument(
        "--frames", type=Path, metavar="FILE", help="file with each video's frame count, if the videos are unavailable"
    )
    parser.add_argument(
        "--format", metavar="NAME", help="format of the feature files (default: detected from their names)"
    )
    parser.add_argument(
        "--crop-axis",
        choices=("auto", "first", "second"),
        default="auto",
        help="which axis of a 3-D array holds the crops (default: auto)",
    )
    parser.add_argument(
        "--device", default="auto", help="device to compute on: auto, cpu, cuda or cuda:N (default: auto)"
    )
    parser.add_argument("--threads", type=int, default=1, help="number of CPU threads (default: 1)")
    arguments.add_config(parser, "the config to compare a published feature set with (default: config.yaml)")
    arguments.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print the recipe of a published set or the analysis of files. Return 1 if a set fails its checks."""
    return _run_on_set(args) if is_store(args.published) else _run_on_files(args, Path(args.published))


def _run_on_set(args: argparse.Namespace) -> int:
    """Print the recipe of each feature. Return 1 if an artifact does not match its recipe."""
    published = list(published_recipes(Library(args.published, project="all")))
    own_recipes, problem = _own_recipes(args)
    compared = [_compare(feature, own_recipes) for feature in published]
    features = [
        {**asdict(feature), "yours": None if differing is None else [asdict(one) for one in differing]}
        for feature, differing in zip(published, compared, strict=True)
    ]
    lines = [
        line
        for pair in zip(published, compared, strict=True)
        for line in _format_published_feature(*pair, str(args.config_file))
    ]
    if problem:
        lines.append(f"not compared with {args.config_file}: {printable(problem)}")
    result = {"published": redact(args.published), "features": features, "not_compared": problem}
    output.print_result(args, result, lambda: "\n".join(lines))
    return 1 if any(feature.problems for feature in published) else 0


def _own_recipes(args: argparse.Namespace) -> tuple[Mapping[str, Any], str]:
    """Return (kind -> recipe of the user's config, error). There are no recipes without a valid config."""
    from features.config.resolve import resolve
    from features.pipeline.planning.run_loader import open_dataset

    if args.config_file is arguments.DEFAULT_CONFIG and not args.config_file.exists():
        return {}, ""
    try:
        config = configs.load_config_from_args(args)
        recipes = resolve(config, open_dataset(config).name).recipes
    except FeaturesError as error:
        return {}, str(error)
    return {kind: recipe.content() for kind, recipe in recipes.items()}, ""


def _compare(theirs: PublishedRecipe, mine: Mapping[str, Any]) -> tuple[RecipeDifference, ...] | None:
    """Diff against the user's recipe of the same name, or else the same kind. None if there is neither."""
    own = mine.get(theirs.name.rpartition("/")[2], mine.get(theirs.recipe["kind"]))
    return (
        None if own is None else diff_metadata({"recipe": own, "inputs": {}}, {"recipe": theirs.recipe, "inputs": {}})
    )


def _format_published_feature(
    feature: PublishedRecipe, compared: tuple[RecipeDifference, ...] | None, config: str
) -> Iterator[str]:
    """Yield lines that describe a published feature's recipe and how it differs from the config's."""
    yield f"{printable(feature.name)}, {format_count(feature.videos, 'video')}: {format_recipe_line(feature.recipe)}"
    if feature.asked is not None:
        yield f"  in a config: {feature.recipe['kind']}: {printable(format_value(feature.asked))}"
    yield from (f"  weights {digest[:12]} ({printable(name)})" for name, digest in iter_weights(feature.recipe))
    if compared is not None:
        yield f"  {config} {'has different parameters, yours -> theirs:' if compared else 'has the same recipe'}"
        yield from (f"    {printable(str(each)).replace('parameters.', '')}" for each in compared)
    yield from (f"  error: {printable(line)}" for line in feature.problems)
    if not feature.problems:
        yield f"  checked {format_count(feature.checked, 'artifact')}: keys and values match this recipe"


def _run_on_files(args: argparse.Namespace, path: Path) -> int:
    """Describe the files, recompute their videos if available, and print both results."""
    from features.extract.runtime.devices import configure_machine
    from features.forensics.clip_files import load_with_videos, load_without_videos
    from features.forensics.match import match_recipe
    from features.forensics.match_files import describe_features

    if args.weights and not args.videos:
        raise ConfigError("--weights is used to recompute features; also pass --videos DIR")
    if args.videos:
        inputs = load_with_videos(path, args.videos, args.n, args.format, args.crop_axis)
    else:
        inputs = load_without_videos(path, args.frames, args.n, args.format, args.crop_axis)
    description = describe_features(list(inputs.sets.values()))
    matched = None
    if inputs.videos:
        published = {name: inputs.sets[name] for name in inputs.videos}
        machine = configure_machine(args.device, args.threads)
        matched = match_recipe(
            published, inputs.videos, args.weights, machine, args.clips or None, partial(print, file=sys.stderr)
        )
    remarks = {name: [text] for name, text in {**inputs.problems, **description.remarks}.items()}
    for name, findings in (matched.remarks if matched else {}).items():
        remarks.setdefault(name, []).extend(finding.said for finding in findings)
    result = {
        "published": redact(args.published),
        "findings": [asdict(finding) for finding in description.findings],
        "ranking": _ranking_json(matched.ranking) if matched else [],
        "changed": _ranking_json(matched.changed) if matched else [],
        "impossible": dict(matched.impossible) if matched else {},
        "videos": remarks,
        "command": _command(args, description.segments, matched),
    }
    output.print_result(
        args,
        result,
        lambda: "\n".join(_format_result_lines(result, output.format_findings(description.findings), matched)),
    )
    return 0


def _command(args: argparse.Namespace, segments: bool, matched: "MatchResult | None") -> str:
    """Return the command for all videos: a run with the matching recipe, or else an import of the files."""
    if matched and matched.ranking and matched.ranking[0].found and not segments:
        attempt = matched.ranking[0].attempt
        features = ", ".join(f"{kind}: {_inline(entry)}" for kind, entry in attempt.features.items())
        words = [f"root={args.videos}", f"weights={attempt.folder}", f"features={{{features}}}"]
        return shlex.join(["snakemake", "--cores", "1", "--config", "dataset=folder", *words])
    layout = ["--layout", "segments"] if segments else []
    return shlex.join(["features", "import", "clips", args.published, *layout])


def _inline(entry: Mapping[str, Any]) -> str:
    """Format a mapping as inline YAML: `{preset: rtfm, weights: a.pkl}`."""
    return "{" + ", ".join(f"{name}: {value}" for name, value in entry.items()) + "}"


def _format_result_lines(
    result: Mapping[str, Any], findings: Sequence[str], matched: "MatchResult | None"
) -> Iterator[str]:
    if matched is not None:
        from features.forensics.match_recipes import SHAPE_DIFFERS

        near = [f"{each.name} {each.cosine:.3f}" for each in matched.ranking]
        impossible = [f"{name}: {why}" for name, why in matched.impossible.items() if why.startswith(SHAPE_DIFFERS)]
        yield from (" | ".join([*near, *impossible]), "")
    yield from findings
    if matched is not None:
        yield from _format_ranking("recomputed", matched.ranking)
        yield from _format_ranking("closer with a modified recipe (one video)", matched.changed)
        reasons: dict[str, list[str]] = {}
        for name, why in matched.impossible.items():
            reasons.setdefault(why, []).append(name)
        yield from _format_section("not computed", [f"{', '.join(names)}: {why}" for why, names in reasons.items()])
    yield from _format_section(
        "videos", [f"{name}: {text}" for name, texts in result["videos"].items() for text in texts]
    )
    yield from ("", f"for all videos: {result['command']}")


def _format_ranking(title: str, ranking: "Sequence[RankedCandidate]") -> Iterator[str]:
    if ranking:
        head = ("recipe", "distance", "cosine", "centred", "norm ratio")
        rows = [
            (each.name, f"{each.apart:.4f}", f"{each.cosine:.6f}", f"{each.centred:.4f}", f"{each.ratio:.4f}")
            for each in ranking
        ]
        yield from ("", title, output.format_table(head, rows))


def _format_section(title: str, lines: Sequence[str]) -> Iterator[str]:
    if lines:
        yield from ("", title, *(f"  {printable(line)}" for line in lines))


def _ranking_json(ranking: "Sequence[RankedCandidate]") -> list[dict[str, Any]]:
    return [
        {"recipe": each.name, "apart": each.apart, "cosine": each.cosine, "centred": each.centred, "norms": each.ratio}
        for each in ranking
    ]
