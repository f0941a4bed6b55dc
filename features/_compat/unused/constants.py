"""Released constants that the package no longer reads. Changing them has no effect."""

from collections.abc import Callable

from features.models.unusual.recipe import CUES
from features.store.artifact import Artifact
from features.utils import _label_words
from features.utils._packages import REPLACE_ONNXRUNTIME

NORMAL_CELLS = _label_words.NORMAL_WORDS | {"0", "0.0"}
ABNORMAL_CELLS = _label_words.ABNORMAL_WORDS | {"1", "1.0"}
INSTALL_GPU_BUILD = f"{REPLACE_ONNXRUNTIME} onnxruntime-gpu"
BYTETRACK_ADVICE = "; to track less confident poses, lower track_activation_threshold and high_conf_det_threshold"
ARRAY_REJECTED = "Part of failed array sbatch submission"  # the SLURM plugin's message for a rejected job array
PERSON = 0  # a value of the `label` column of a boxes table
CUE_FEATURES = {name: entry.features for name, entry in CUES.items()}
# Opens an artifact, given a video ID and a kind.
ArtifactOpener = Callable[[str, str], Artifact]
