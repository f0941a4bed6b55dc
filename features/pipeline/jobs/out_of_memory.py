"""Detection of out-of-memory errors, and advice on which setting to change."""

import re

from features.extract.runtime.offload import POSSIBLE_GPU_SHORTAGE
from features.utils.process.system import memory_advice, reports_out_of_memory

# The setting that saves the most memory for each feature or step. For all others it is the frame size.
MEMORY_SETTINGS = {
    "flow": "set the flow's size, such as size: 480, or frames: {max_side: 960}",
    "clips": "use fewer crops or shorter clips",
    "train": "lower the model's batch size or sample_size",
    "score": "lower the model's batch size",
}
# onnxruntime names its device allocator, the BFC arena.
GPU_LIBRARY = re.compile("cuda|cublas|cudnn|cufft|curand|cusolver|cusparse|gpu memory|bfc_?arena", re.IGNORECASE)


def is_out_of_memory(error: BaseException) -> bool:
    """Return whether an error from Python, torch, OpenCV or onnxruntime reports a failed allocation."""
    return isinstance(error, MemoryError) or reports_out_of_memory(str(error))


def is_gpu_error(error: BaseException) -> bool:
    """Return whether it was GPU memory that ran out."""
    return bool(GPU_LIBRARY.search(f"{type(error).__module__} {error}"))


def may_be_out_of_gpu_memory(error: BaseException) -> bool:
    """Return whether a lack of GPU memory is one of several causes of an error, so a smaller batch is worth a try."""
    return bool(POSSIBLE_GPU_SHORTAGE.search(str(error)))


def memory_setting_advice(kind: str) -> str:
    """Return the config change that makes a feature or step need less memory."""
    return MEMORY_SETTINGS.get(kind, "scale the frames down, such as frames: {max_side: 960}")


def out_of_memory_message(error: BaseException, kind: str) -> str:
    """Return a one-line message for a feature or step that ran out of memory."""
    if is_gpu_error(error) and "HOST_ALLOCATION_FAILED" not in str(error):  # cuDNN also allocates on the host
        return f"out of GPU memory; {memory_setting_advice(kind)}, or use a larger GPU"
    return f"out of memory; {memory_setting_advice(kind)}, or {memory_advice()}"
