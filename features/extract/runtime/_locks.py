"""The lock that lets one thread at a time run a network."""

import threading

INFERENCE_LOCK = threading.RLock()
