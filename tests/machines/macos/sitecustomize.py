"""Put this folder on PYTHONPATH to mock macOS: it lacks some calls of Linux, and rejects a finite RLIMIT_DATA."""

import ctypes
import os
import resource

for name in ("sched_getaffinity", "sched_setaffinity", "memfd_create"):
    vars(os).pop(name, None)

real_setrlimit, real_lookup = resource.setrlimit, ctypes.CDLL.__getitem__


def setrlimit(kind, limits):
    if kind == resource.RLIMIT_DATA and limits[0] != resource.RLIM_INFINITY:
        raise ValueError("current limit exceeds maximum limit")
    real_setrlimit(kind, limits)


def lookup(library, symbol):
    if symbol == "prctl":
        raise AttributeError("dlsym(RTLD_DEFAULT, prctl): symbol not found")
    return real_lookup(library, symbol)


resource.setrlimit, ctypes.CDLL.__getitem__ = setrlimit, lookup
