"""By which recipe published features were made.

A set by `features publish` (a folder or an address) says it at once, and in what it differs from your config.

Files of clip features say less: shapes, values, the order of crops, the rule that cut clips. With videos and weights a
few videos are computed again under every preset that may fit, and ranked by how far their numbers are apart.
"""

import argparse
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

from features.cli import common
from features.cli.provenance import in_one_line
from features.errors import ConfigError, FeaturesError
from features.forensics.match_set import Made, is_set, made
from features.store.library import Library
from features.store.recipe_diff import Difference, differences, shown, weights
from features.utils.formatting import count, printable
from features.utils.urls import redact

if TYPE_CHECKING:
    from features.forensics.match import Match, Ranked

EXAMPLE = """
features match hf://datasets/ann/ped2-flow
features match SH_Train_ten_crop_i3d
features match SH_Train_ten_crop_i3d --frames frames.txt
features match SH_Train_ten_crop_i3d --videos /data/shanghaitech -n 5 --weights i3d_baseline_32x2_IN_pretrain_400k.pkl
"""
CLIPS = 16


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    parser.add_argument("published", metavar="PUBLISHED", help="a published set; or files named like videos, or one")
    parser.add_argument("--videos", type=Path, metavar="DIR", help="the videos")
    parser.add_argument("-n", type=common.positive, metavar="VIDEOS", help="how many (default: 5; without videos 100)")
    parser.add_argument("--weights", type=Path, nargs="*", default=[], metavar="FILE", help="weights to try")
    parser.add_argument(
        "--clips",
        type=common.natural,
        default=CLIPS,
        metavar="N",
        help=f"the first N of each video (default: {CLIPS}; 0: all)",
    )
    parser.add_argument("--frames", type=Path, metavar="FILE", help="numbers of frames, where videos are not there")
    parser.add_argument("--format", metavar="NAME", help="of the files (default: by their names)")
    parser.add_argument("--crop-axis", choices=("auto", "first", "second"), default="auto", help="of three axes")
    parser.add_argument("--device", default="auto", help="auto, cpu, cuda, cuda:N (default: auto)")
    parser.add_argument("--threads", type=int, default=1, help="threads to compute with (default: 1)")
    common.add_config(parser, "your config, to compare a set with (default: config.yaml)")
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print what a set says of itself, or what is found out about files; 1 if a set is not what it says."""
    return _run_on_set(args) if is_set(args.published) else _run_on_files(args, Path(args.published))


def _run_on_set(args: argparse.Namespace) -> int:
    """Print the recipe of each feature; 1 if an artifact is not what it says."""
    found = list(made(Library(args.published, project="all")))
    mine, problem = _own_recipes(args)
    compared = [_compared(each, mine) for each in found]
    features = [
        {**asdict(each), "yours": None if differing is None else [asdict(one) for one in differing]}
        for each, differing in zip(found, compared, strict=True)
    ]
    lines = [line for pair in zip(found, compared, strict=True) for line in _set_lines(*pair, str(args.config_file))]
    lines += [f"not compared with {args.config_file}: {printable(problem)}"] if problem else []
    result = {"published": redact(args.published), "features": features, "not_compared": problem}
    common.emit(args, result, lambda: "\n".join(lines))
    return 1 if any(each.problems for each in found) else 0


def _own_recipes(args: argparse.Namespace) -> tuple[Mapping[str, Any], str]:
    """Kind -> recipe of the user's config; none if there is no config, or if it cannot be used: then also why."""
    from features.config.resolve import resolve
    from features.pipeline.run_loader import open_dataset

    if args.config_file is common.DEFAULT_CONFIG and not args.config_file.exists():
        return {}, ""
    try:
        config = common.config_of(args)
        recipes = resolve(config, open_dataset(config).name).recipes
    except FeaturesError as error:
        return {}, str(error)
    return {kind: recipe.content() for kind, recipe in recipes.items()}, ""


def _compared(theirs: Made, mine: Mapping[str, Any]) -> tuple[Difference, ...] | None:
    """What differs from the user's recipe of this feature, or else of its kind; None if there is no such recipe."""
    own = mine.get(theirs.name.rpartition("/")[2], mine.get(theirs.recipe["kind"]))
    return None if own is None else differences({"recipe": own, "inputs": {}}, {"recipe": theirs.recipe, "inputs": {}})


def _set_lines(made: Made, compared: tuple[Difference, ...] | None, config: str) -> Iterator[str]:
    yield f"{printable(made.name)}, {count(made.videos, 'video')}: {in_one_line(made.recipe)}"
    if made.asked is not None:
        yield f"  in a config: {made.recipe['kind']}: {printable(shown(made.asked))}"
    yield from (f"  weights {digest[:12]} ({printable(name)})" for name, digest in weights(made.recipe))
    if compared is not None:
        yield f"  {config} {'has other parameters, yours -> theirs:' if compared else 'has the same recipe'}"
        yield from (f"    {printable(str(each)).replace('parameters.', '')}" for each in compared)
    yield from (f"  wrong: {printable(line)}" for line in made.problems)
    if not made.problems:
        yield f"  checked in {count(made.checked, 'artifact')}: keys and values fit this recipe"


def _run_on_files(args: argparse.Namespace, path: Path) -> int:
    """Describe the files, compute their videos again if these are given, and print both."""
    from features.extract.runtime.devices import machine_for
    from features.forensics.clip_files import with_videos, without_videos
    from features.forensics.match import match
    from features.forensics.match_files import describe

    if args.weights and not args.videos:
        raise ConfigError("--weights compute videos again; say where these are with --videos")
    if args.videos:
        given = with_videos(path, args.videos, args.n, args.format, args.crop_axis)
    else:
        given = without_videos(path, args.frames, args.n, args.format, args.crop_axis)
    described = describe(list(given.sets.values()))
    found = None
    if given.videos:
        published = {name: given.sets[name] for name in given.videos}
        machine = machine_for(args.device, args.threads)
        found = match(published, given.videos, args.weights, machine, args.clips or None)
    remarks = {name: [text] for name, text in {**given.problems, **described.remarks}.items()}
    for name, findings in (found.remarks if found else {}).items():
        remarks.setdefault(name, []).extend(finding.said for finding in findings)
    result = {
        "published": redact(args.published),
        "findings": [asdict(finding) for finding in described.findings],
        "ranking": _numbers(found.ranking) if found else [],
        "changed": _numbers(found.changed) if found else [],
        "impossible": dict(found.impossible) if found else {},
        "videos": remarks,
        "command": _command(args, described.segments, found),
    }
    common.emit(args, result, lambda: "\n".join(_lines(result, common.findings_table(described.findings), found)))
    return 0


def _command(args: argparse.Namespace, segments: bool, found: "Match | None") -> str:
    """The command for all videos: a run with the recipe that was found, or else the import of the files."""
    if found and found.ranking and found.ranking[0].found and not segments:
        attempt = found.ranking[0].attempt
        asked = ", ".join(f"{kind}: {_inline(entry)}" for kind, entry in attempt.features.items())
        words = [f"root={args.videos}", f"weights={attempt.folder}", f"features={{{asked}}}"]
        return shlex.join(["snakemake", "--cores", "1", "--config", "dataset=folder", *words])
    layout = ["--layout", "segments"] if segments else []
    return shlex.join(["features", "import", "clips", args.published, *layout])


def _inline(entry: Mapping[str, Any]) -> str:
    """YAML in one line: `{preset: rtfm, weights: a.pkl}`."""
    return "{" + ", ".join(f"{name}: {value}" for name, value in entry.items()) + "}"


def _lines(result: Mapping[str, Any], findings: Sequence[str], found: "Match | None") -> Iterator[str]:
    if found is not None:
        near = [f"{each.name} {each.cosine:.3f}" for each in found.ranking]
        impossible = [f"{name}: {why}" for name, why in found.impossible.items() if "not possible" in why]
        yield from (" | ".join([*near, *impossible]), "")
    yield from findings
    if found is not None:
        yield from _ranking("computed again", found.ranking)
        yield from _ranking("nearer with something changed, in one video", found.changed)
        reasons: dict[str, list[str]] = {}
        for name, why in found.impossible.items():
            reasons.setdefault(why, []).append(name)
        yield from _listed("not computed", [f"{', '.join(names)}: {why}" for why, names in reasons.items()])
    yield from _listed("videos", [f"{name}: {text}" for name, texts in result["videos"].items() for text in texts])
    yield from ("", f"the rest: {result['command']}")


def _ranking(title: str, ranking: Sequence["Ranked"]) -> Iterator[str]:
    if ranking:
        head = ("recipe", "apart", "cosine", "centred", "norms")
        rows = [
            (each.name, f"{each.apart:.4f}", f"{each.cosine:.6f}", f"{each.centred:.4f}", f"{each.ratio:.4f}")
            for each in ranking
        ]
        yield from ("", title, common.table(head, rows))


def _listed(title: str, lines: Sequence[str]) -> Iterator[str]:
    if lines:
        yield from ("", title, *(f"  {printable(line)}" for line in lines))


def _numbers(ranking: Sequence["Ranked"]) -> list[dict[str, Any]]:
    return [
        {"recipe": each.name, "apart": each.apart, "cosine": each.cosine, "centred": each.centred, "norms": each.ratio}
        for each in ranking
    ]
