"""An import hook that lets torchvision be imported when its C++ extension does not load.

torchvision's default Linux wheel is a CUDA build. With a CPU build of torch, `import torchvision` fails with "operator
torchvision::nms does not exist", because it registers meta kernels for two operators that only the extension defines.
Declaring their schemas first is enough: models and transforms need no compiled operator.

`make setup` copies this file into its environment, for programs that import torchvision before this package. So it
must import nothing from the package.
"""

import sys


class OperatorDeclarer:
    """A finder that finds nothing. It acts after torchvision has tried its extension, and before it needs it."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> None:
        """Declare the missing operators when the module that registers their kernels is about to be imported."""
        if name != "torchvision._meta_registrations" or "torchvision.extension" not in sys.modules:
            return
        torch = sys.modules["torch"]
        if hasattr(torch.ops.torchvision, "nms"):
            return

        for operator in ("nms", "qnms"):
            schema = "(Tensor dets, Tensor scores, float iou_threshold) -> Tensor"
            torch.library.define(f"torchvision::{operator}", schema)


def install() -> None:
    """Install the hook once."""
    if not any(isinstance(finder, OperatorDeclarer) for finder in sys.meta_path):
        sys.meta_path.insert(0, OperatorDeclarer())
