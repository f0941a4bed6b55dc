"""Checks and remedies for installed packages.

OpenCV and onnxruntime each have several distributions that write the same files. pip lets the last one win, and
uninstalling any of them deletes the files of all, so their metadata does not show what works.
"""

import re
import sys
from contextlib import suppress
from importlib import import_module
from importlib.metadata import PackageNotFoundError, requires, version
from importlib.util import find_spec
from typing import Any

from features.errors import PackageMissing
from features.installation import pipeline_install_command, workflow_folder

OPENCV = "opencv-contrib-python-headless"
# A submodule of cv2 stays importable, but empty, after a build without it has replaced the library.
TVL1, BACKGROUND_SUBTRACTOR = "optflow.DualTVL1OpticalFlow", "bgsegm.createBackgroundSubtractorMOG"
REPLACE_ONNXRUNTIME = "run pip uninstall -y onnxruntime onnxruntime-gpu && pip install"
LAST_ONNXRUNTIME_FOR_CUDA12 = "1.26.0"
# The extra `cuda` has cuRAND, which torch does not bring. `cudnn` has cuDNN and, through it, cuBLAS.
ONNXRUNTIME_WITH_CUDA = "onnxruntime-gpu[cuda,cudnn]"


def installed_version(package: str) -> str:
    """Return the version in a distribution's metadata, or "" if there is none."""
    try:
        return version(package)
    except PackageNotFoundError:
        return ""


def unmet_requirement(package: str, found: str) -> str:
    """Return the versions of a package that this project requires, if `found` is not among them; otherwise ""."""
    with suppress(ImportError):  # an installation that only reads stores may lack `packaging`
        from packaging.requirements import Requirement

        for required in map(Requirement, requires("vad-features") or ()):
            if required.name == package.lower() and not required.specifier.contains(found, prereleases=True):
                return str(required.specifier)
    return ""


def tested_version_remedy(package: str) -> str:
    """Return the advice to install a package's locked version, which the workflow's conda environment lists."""
    environment = workflow_folder() / "envs" / "torch.yaml"
    pins = environment.read_text(encoding="utf-8") if environment.is_file() else ""
    if not (tested := re.search(rf"- {re.escape(package.lower())}==([\d.]+)", pins)):
        return f"reinstall {package}"
    force = "--force-reinstall --no-deps " if installed_version(package) == tested[1] else ""
    return f"the tested version of {package} is {tested[1]}: run pip install {force}{package}=={tested[1]}"


def require_pipeline(user: str) -> None:
    """Raise PackageMissing in an installation without extras, where adding the first missing package would not help."""
    if find_spec("pydantic") is None:  # every recipe needs it
        raise PackageMissing(f"{user} needs the extra 'pipeline'; {pipeline_install_command()}")


def opencv_problem(user: str = "", contrib: str = "") -> str:
    """Explain why OpenCV cannot be used, or lacks the function `contrib` that `user` needs; "" if all is well."""
    vars(sys).pop("OpenCV_LOADER", None)  # left by a failed import; the next one would report a recursion instead
    path = [*sys.path]
    try:
        cv2 = import_module("cv2")
    except (ImportError, AttributeError) as error:  # its own Python files fail if they are of another build
        sys.path = path  # its loader leaves its folder there, which hides the module `typing` from subprocesses
        return f"OpenCV does not load ({' '.join(str(error).split())}); {_opencv_remedy()}"
    if not hasattr(cv2, "resize"):
        return f"OpenCV's files are missing; {_opencv_remedy()}"
    # OpenCV 4 computes other optical flow than 5, which would be stored under the same keys.
    loaded = getattr(cv2, "__version__", "")
    ours = installed_version(OPENCV)
    if loaded and ours and loaded.partition(".")[0] != ours.partition(".")[0]:
        return f"OpenCV {loaded} has overwritten {OPENCV} {ours}, and computes other values; {_opencv_remedy()}"
    module, _, function = contrib.partition(".")
    if contrib and not hasattr(getattr(cv2, module, None), function):
        return f"{user} needs OpenCV's contrib modules; {_opencv_remedy()}"
    return ""


def require_opencv(user: str = "", contrib: str = "") -> None:
    """Raise PackageMissing with the `opencv_problem`, if there is one."""
    if problem := opencv_problem(user, contrib):
        raise PackageMissing(problem)


def _opencv_remedy() -> str:
    return f"run pip install --force-reinstall --no-deps {_pinned(OPENCV)}"


def import_onnxruntime(user: str) -> Any:
    """Import onnxruntime for the file or feature `user`. Raises PackageMissing if it is absent or damaged."""
    try:
        import onnxruntime
    except ImportError as error:
        reason = "is not installed" if error.name == "onnxruntime" else f"does not load ({error})"
        raise PackageMissing(f"{user} needs onnxruntime, which {reason}; {onnxruntime_remedy()}") from None
    if not hasattr(onnxruntime, "get_available_providers"):
        raise PackageMissing(f"{user} needs onnxruntime, whose files are missing; {onnxruntime_remedy()}")
    return onnxruntime


def onnxruntime_has_cuda(user: str) -> bool:
    """Return whether the files of onnxruntime are those of the GPU build. It needs no GPU or driver."""
    return "CUDAExecutionProvider" in import_onnxruntime(user).get_available_providers()


def onnxruntime_remedy(gpu: bool = False) -> str:
    """Return the advice that leaves one onnxruntime: the GPU build if `gpu` is set or the user has installed it."""
    release = installed_version("onnxruntime-gpu")
    if not (gpu or release):
        return f"{REPLACE_ONNXRUNTIME} {_pinned('onnxruntime')}"

    if "+cu12" in installed_version("torch"):
        release = LAST_ONNXRUNTIME_FOR_CUDA12
    requirement = f"{ONNXRUNTIME_WITH_CUDA}=={release}".removesuffix("==")
    return f'{REPLACE_ONNXRUNTIME} "{requirement}"'


def _pinned(package: str) -> str:
    """Return a requirement for the installed version, so that a repair upgrades nothing."""
    return f"{package}=={installed_version(package)}".removesuffix("==")
