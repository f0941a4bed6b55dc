"""The warnings of clip networks that a command recognises, so as not to repeat what it has printed already."""

RANDOM_WEIGHTS_WARNING = "clips: the network has random weights, so its features are meaningless; set a weights file"
# The plan and a job both end with this advice, since Snakemake and `features.compute` print no plan.
CROP_ADVICE = "set crops: whole to use all of it"
