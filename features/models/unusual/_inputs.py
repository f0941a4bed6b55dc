"""The features that `unusual` reads as the default detector. Advice quotes them from here."""

FRAMES = {"fps": 10, "max_side": 640}
MOTION = {"backend": "dis", "noise_gate": True, "thumbnails": 120}
