"""Checks, before any job, that no other distribution has overwritten or deleted a package that features need."""

from collections.abc import Mapping

from features.errors import PackageMissing
from features.extract.feature import FeatureRecipe
from features.extract.runtime.gpus import gpu_files
from features.extract.runtime.onnx_session import OnnxFileRecipe
from features.utils.packages import (
    BACKGROUND_SUBTRACTOR,
    import_onnxruntime,
    installed_version,
    onnxruntime_has_cuda,
    onnxruntime_remedy,
    require_opencv,
)


def uses_onnx(recipe: FeatureRecipe) -> bool:
    """Return whether a feature runs an ONNX network itself."""
    return any(isinstance(backend, OnnxFileRecipe) for backend in recipe.backends or [recipe])


def package_problem(pending: Mapping[str, FeatureRecipe]) -> str:
    """Explain why these features cannot be computed on any device; "" if they can."""
    try:
        for name, recipe in pending.items():
            if recipe.kind == "cells":
                require_opencv(f"the feature {name!r}", BACKGROUND_SUBTRACTOR)
            if uses_onnx(recipe):
                import_onnxruntime(name)
    except PackageMissing as error:
        return str(error)
    return ""


def overwritten_gpu_build_note(pending: Mapping[str, FeatureRecipe], device: str) -> str:
    """Return a notice if `device: auto` will fall back to the CPU although the user installed onnxruntime-gpu."""
    names = ", ".join(name for name, recipe in pending.items() if uses_onnx(recipe))
    if not (names and device == "auto" and gpu_files() and installed_version("onnxruntime-gpu")):
        return ""
    if package_problem(pending) or onnxruntime_has_cuda(names):
        return ""
    return f"{names} will run on the CPU, because onnxruntime has overwritten onnxruntime-gpu; {onnxruntime_remedy()}"
