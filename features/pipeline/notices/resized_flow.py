"""Notes on the files of imported flow, such as that they were resized. They cover reused artifacts too."""

from collections import Counter
from collections.abc import Iterator

from features.extract.flow.imported import RESIZED_FROM, ImportedFlowRecipe
from features.pipeline.state.run import Run
from features.utils.text.formatting import format_count
from features.utils.text.layout import MAX_LISTED, join_first


def resized_flow_notes(run: Run) -> Iterator[str]:
    """Yield a line for each imported flow whose images were resized."""
    for name in (name for name, recipe in run.stages.features.items() if isinstance(recipe, ImportedFlowRecipe)):
        sizes = Counter[str]()
        for row in run.present[name].nonzero()[0].tolist():
            with run.store.open("flow", run.keys[name][row]) as artifact:
                if size := artifact.meta["statistics"].get(RESIZED_FROM):
                    sizes[str(size)] += 1

        if sizes:
            yield (
                f"Resized {name}: the images of {format_count(sizes.total(), 'video')} are "
                f"{join_first(list(sizes), MAX_LISTED)} pixels; fields and vectors were scaled to the frames."
            )
