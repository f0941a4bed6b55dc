"""The run from which `view` and `export` take a named video, if the project's runs do not agree on one result."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass

from features.errors import NotStored, StoreError
from features.store.layout import kind_of
from features.store.library import Library
from features.store.lookup.listings import Listing
from features.store.manifest import Manifest
from features.store.runs.times import run_time
from features.store.runs.trials import is_limited


@dataclass(frozen=True)
class Request:
    """What a command reads of some videos.

    results     feature names or `scores`; a run with one of them has the result
    companions  the features that are read with it; None for all that its run lacks, which other runs then supply
    model       the model whose scores are wanted; None for any
    metadata    whether the frames' times and labels are read
    """

    dataset: str
    videos: Sequence[str]
    results: Collection[str]
    companions: Collection[str] | None = ()
    model: str | None = None
    metadata: bool = False


def choose_run(library: Library, request: Request) -> Manifest | None:
    """Narrow a library to the latest run with the result, and return that run.

    Returns None, and leaves the library alone, if its runs agree, belong to several projects, or lack the result.
    """
    listings = library.listings.of(request.dataset)
    if len({each.stored.project for each in listings}) > 1:
        return None
    latest = first_with_result(library, listings, request)
    if latest and not _disagree(library, latest, request):
        return None

    candidates = [
        each
        for each in library.listings.unchecked(request.dataset)
        if each.stored.project == listings[0].stored.project
    ]
    candidates.sort(key=lambda each: (is_limited(each.stored), -run_time(each.stored)))
    chosen = first_with_result(library, candidates, request)
    if chosen is None:
        return None

    of_other_datasets = [run for run in library.roots if request.dataset not in run.datasets]
    library.selection.take_results_from([chosen.stored, *of_other_datasets])
    return chosen.stored


def first_with_result(library: Library, listings: Sequence[Listing], request: Request) -> Listing | None:
    """Return the first run whose result is stored for one of the videos. An interrupted run only lists it."""
    return next((each for each in listings if any(_are_stored(library, each.manifest, request))), None)


def _are_stored(library: Library, run: Manifest, request: Request) -> Iterator[bool]:
    for name in request.results:
        keys = (run.key(request.dataset, video, name) for video in request.videos)
        yield from (library.store.has(kind_of(name), key) for key in keys if key)

    sources = {run.datasets[request.dataset].get(video) for video in request.videos}
    for key in _score_keys(run, request).values():
        if library.store.has("scores", key):
            with library.store.open("scores", key) as scores:
                yield not sources.isdisjoint(scores.meta["statistics"]["sources"])


def _score_keys(run: Manifest, request: Request) -> dict[str, str]:
    keys = run.named.get("scores", {}) if "scores" in request.results else {}
    wanted = f"{request.dataset}/{request.model}"
    return {name: key for name, key in keys.items() if request.model is None or name == wanted}


def _disagree(library: Library, latest: Listing, request: Request) -> bool:
    """Return whether two runs give different content to anything that the command reads."""
    dataset = request.dataset
    companions = request.companions
    if companions is None:
        companions = {*map(kind_of, library.kinds(dataset))} - {*latest.stored.features.get(dataset, ())}

    digests: dict[tuple[str, str], str] = {}
    for run in library.listings.manifests(dataset):
        for name, digest in _named_digests(run, request, [*request.results, *companions]):
            if digest and digests.setdefault(name, digest) != digest:
                return True
    return request.metadata and _has_ambiguous_metadata(library, dataset)


def _named_digests(
    run: Manifest, request: Request, features: Sequence[str]
) -> Iterator[tuple[tuple[str, str], str | None]]:
    """Yield ((video or model, kind), its digest or key) for all that a run would supply."""
    yield from (((name, "scores"), key) for name, key in _score_keys(run, request).items())
    for video in request.videos:
        yield (video, "source"), run.datasets[request.dataset].get(video)
        yield from (((video, name), run.key(request.dataset, video, name)) for name in features)


def _has_ambiguous_metadata(library: Library, dataset: str) -> bool:
    try:
        library.dataset(dataset)
    except StoreError as error:
        return not isinstance(error, NotStored)
    return False
