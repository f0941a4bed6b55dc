"""A program that prints the UUID of each visible GPU in CUDA's order, which may differ from that of `nvidia-smi`.

It needs its own process, because the driver reads CUDA_VISIBLE_DEVICES only once, when it starts.
"""

import ctypes
import sys
import uuid


def main() -> int:
    """Print one UUID per line. Return 1 if the driver reports an error."""
    driver = ctypes.CDLL("libcuda.so.1")
    count = ctypes.c_int()
    if driver.cuInit(0) or driver.cuDeviceGetCount(ctypes.byref(count)):
        return 1
    for number in range(count.value):
        device = ctypes.c_int()
        identifier = ctypes.create_string_buffer(16)
        if driver.cuDeviceGet(ctypes.byref(device), number) or driver.cuDeviceGetUuid(identifier, device):
            return 1
        print(f"GPU-{uuid.UUID(bytes=identifier.raw)}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
