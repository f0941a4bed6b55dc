"""The largest batch of an Ultralytics export with `nms=True dynamic=True`, for detectors and pose models.

The exporter unrolls the suppression loop for its argument `batch` (`NMSModel` in ultralytics/engine/exporter.py). The
file declares a dynamic batch axis, but returns zeros for every further image.
"""

from collections.abc import Mapping

from features.errors import WeightsError
from features.extract.runtime.onnx_header import metadata_value
from features.extract.runtime.onnx_session import read_custom_header
from features.recipe import Weights

BATCH_DECODER = 4  # the first decoder revision that respects the largest batch; only such exports get it


def largest_batch(metadata: Mapping[str, str]) -> int | None:
    """Return how many images such an export can handle at once, or None for any other file."""
    arguments = metadata_value(metadata, "args")
    if not (isinstance(arguments, dict) and arguments.get("nms") and arguments.get("dynamic")):
        return None

    batch = arguments.get("batch")
    return batch if isinstance(batch, int) and batch > 0 else 1


def limit_batch(batch: int, metadata: Mapping[str, str], decoder: int) -> int:
    """Reduce a batch size to what the export can handle.

    Only a stored recipe has an earlier `decoder` for such a file. It keeps its batches, or else its key would get other
    content, and a trained model other inputs than in its training. `batch_faults` rejects that model.
    """
    if decoder < BATCH_DECODER:
        return batch
    return min(batch, largest_batch(metadata) or batch)


def batch_faults(weights: Weights, decoder: int) -> tuple[str, ...]:
    """Describe the detections that this decoder revision loses with this file, if any."""
    if decoder >= BATCH_DECODER:
        return ()
    try:
        largest = largest_batch(read_custom_header(weights).metadata)
    except WeightsError:  # reported by the job that needs the file
        return ()

    if largest is None:
        return ()
    return (f"{weights.name}, exported with nms=True dynamic=True, finds nothing after frame {largest} of each batch",)
