"""Networks in ONNX files. onnxruntime runs them on the job's device, with the job's threads."""

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, Self

import numpy as np

from features.errors import ConfigError, PackageMissing, WeightsError
from features.extract.feature import BackendRecipe, Machine
from features.extract.pretrained.catalog import known_weights
from features.extract.pretrained.export_advice import reject_checkpoint
from features.extract.pretrained.weights import find_weights, weights_path
from features.extract.runtime.devices import NETWORKS, cannot_use
from features.extract.runtime.onnx_header import OnnxHeader, read_onnx_header
from features.recipe import Context, Weights
from features.utils.safe_read import reading
from features.utils.system import usable_cores
from features.utils.telemetry import disable_telemetry

Size = tuple[int, int]
# Full float32 as on a CPU, and algorithms that are not chosen by how fast they were in a trial: equal keys mean equal
# numbers.
EXACT = {"use_tf32": 0, "cudnn_conv_algo_search": "HEURISTIC"}
FLOAT_INPUTS = {"tensor(float)": np.float32, "tensor(float16)": np.float16}
INSTALL_GPU_BUILD = "install onnxruntime-gpu in its place (make setup TORCH=cuda does that)"


class OnnxFileRecipe(BackendRecipe):
    """The recipe of a network in an ONNX file.

    example  the name of such a file, for messages

    weights  an ONNX file in the folders `weights`
    size     height and width of its input, if the file takes any; None: what is usual
    """

    uses_gpu: ClassVar[bool] = True
    example: ClassVar[str]

    weights: Weights
    size: Size | None = None

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe for `weights` (a file's name) and what else `parameters` say."""
        reject_checkpoint(cls.kind, parameters.get("weights", parameters.get("model")))
        if "weights" not in parameters:
            raise ConfigError(
                f"{cls.kind} backend {cls.backend!r} needs weights: the name of an ONNX file, e.g. {cls.example}"
            )
        weights = find_weights(parameters["weights"], context.weights)
        return super().configured({**parameters, "weights": weights}, context)

    def input_size(self, stated: Sequence[Any], usual: Size, pictures: str) -> Size:
        """Height and width of the input, of which the file has `stated` numbers or names. Both sizes must agree."""
        own = (stated[0], stated[1]) if all(isinstance(side, int) for side in stated) else None
        if own and self.size and own != self.size:
            raise WeightsError(
                f"{self.weights.name} takes {pictures} of {own} only, the recipe says {self.size}; leave 'size' out"
            )
        return self.size or own or usual


def header_of(weights: Weights) -> OnnxHeader:
    """The header of a user's ONNX file; empty for a missing file and for a file of the catalogue.

    A catalogue file has its key before it is downloaded, so its recipe must not depend on its header.
    """
    if weights.path is None or any(entry.full_digest == weights.sha256 for entry in known_weights().values()):
        return OnnxHeader()
    return read_onnx_header(weights_path(weights))


def open_session(path: str, name: str, machine: Machine) -> Any:
    """An onnxruntime session for a file. `name` is its name in messages.

    Raises WeightsError if onnxruntime cannot load the file, PackageMissing if there is no onnxruntime, ConfigError if
    it cannot use the GPU that the user named.
    """
    onnxruntime = _onnxruntime(name)
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = threads()
    options.log_severity_level = 3
    providers = _providers(onnxruntime, name, machine)
    with reading(Path(path), "ONNX file that onnxruntime can load", WeightsError):
        session = onnxruntime.InferenceSession(path, options, providers=providers)
    if len(session.get_providers()) < len(providers):
        problem = f"onnxruntime has CUDA but cannot load it for {name}"
        cannot_use(machine, problem, "install the versions of CUDA and cuDNN that onnxruntime-gpu needs")
    # Otherwise it would go on with the CPU if the GPU fails later.
    session.disable_fallback()
    return session


def run_session(session: Any, name: str, inputs: dict[str, Any]) -> list[Any]:
    """All outputs of a session for these inputs.

    Raises WeightsError if the network does not accept them.
    """
    # The exceptions of onnxruntime have no common base class of their own.
    state = _onnxruntime(name).capi.onnxruntime_pybind11_state
    names = (
        "Fail",
        "EPFail",
        "InvalidProtobuf",
        "InvalidGraph",
        "InvalidArgument",
        "NotImplemented",
        "RuntimeException",
    )
    try:
        with NETWORKS.running():
            outputs: list[Any] = session.run(None, inputs)
    except tuple(getattr(state, name) for name in names) as error:
        shapes = ", ".join(str(value.shape) for value in inputs.values())
        reason = str(error).strip().partition("\n")[0]
        raise WeightsError(f"{name} cannot compute an input of shape {shapes}: {reason}") from None
    return outputs


def run_padded(session: Any, name: str, images: np.ndarray) -> list[np.ndarray]:
    """The outputs of a single-input network, one row per image; float16 outputs become float32.

    The images are cast to the input's type and padded to its batch size, if that is fixed.

    Raises WeightsError if the network does not accept them, or if an output has no row for each.
    """
    (declared,) = session.get_inputs()
    batch = images.astype(FLOAT_INPUTS.get(declared.type, images.dtype), copy=False)
    if isinstance(size := declared.shape[0], int) and len(batch) < size:
        batch = np.concatenate([batch, np.zeros((size - len(batch), *batch.shape[1:]), batch.dtype)])
    outputs = [np.asarray(output) for output in run_session(session, name, {declared.name: batch})]
    for output in outputs:
        if output.shape[:1] != batch.shape[:1]:
            raise WeightsError(f"{name} gives {output.shape} for {len(batch)} images, expected a row for each")
    return [(output.astype(np.float32) if output.dtype == np.float16 else output)[: len(images)] for output in outputs]


def threads() -> int:
    """Number of threads of a session: OMP_NUM_THREADS, which Snakemake sets for a job, else the usable cores."""
    outermost = os.environ.get("OMP_NUM_THREADS", "").partition(",")[0].strip()  # OpenMP allows a list: "4,2"
    return (int(outermost) if outermost.isdecimal() else 0) or usable_cores()


def _onnxruntime(name: str) -> Any:
    disable_telemetry()
    try:
        import onnxruntime
    except ImportError:
        raise PackageMissing(f"{name} needs onnxruntime: pip install onnxruntime") from None
    return onnxruntime


def _providers(onnxruntime: Any, name: str, machine: Machine) -> list[Any]:
    """What computes, the best first: CUDA if the machine has a GPU, and the CPU for what CUDA lacks."""
    kind, _, number = machine.device.partition(":")
    if kind != "cuda":
        return ["CPUExecutionProvider"]
    if "CUDAExecutionProvider" not in onnxruntime.get_available_providers():
        cannot_use(machine, f"this onnxruntime has no CUDA for {name}", INSTALL_GPU_BUILD)
        return ["CPUExecutionProvider"]
    return [("CUDAExecutionProvider", {"device_id": int(number or 0), **EXACT}), "CPUExecutionProvider"]
