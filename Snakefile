# From raw videos to a scored report. `snakemake --cores N` makes the report, `snakemake -n` says what it would do.
#
#   videos -> index -> survey -> frames -> flow, motion, boxes, poses, tracks, cubes, clips, ...
#          -> train -> score -> evaluate -> report
#
# `snakemake --dag` draws the graph of a config; see docs/snakemake.md.
#
# The store decides what has to be computed, Snakemake when and where. The plan is made once, here, and frozen: the
# jobs read it and nothing else. Rules see batches of videos, by id; what a job does lives in the package `features`.

import os
import sys

# Cluster jobs start as `python -m snakemake`, so a user's own features.py in the working directory would hide the package.
sys.path[:] = [
    folder
    for folder in sys.path
    if not os.path.isfile(os.path.join(folder, "features.py"))
]

from features.pipeline.workflow import default_file, workflow_of

# A config file that is named stands alone: Snakemake would add the features of the default to its own. So does the config
# that another workflow gives to this one as a module.
if not (workflow.config_settings.configfiles or workflow.modifier.skip_configfile):

    configfile: default_file()


PIPELINE = workflow_of(
    config,
    main=workflow.is_main_process,
    files=workflow.config_settings.configfiles or ["config.yaml"],
    changes=workflow.config_settings.config,
    folder=workflow.basedir,
    run=workflow,
)


envvars:
    "FEATURES_PLAN",


# For `--sdm apptainer`; envs/container.def says how to build it.
container: "vad.sif"


wildcard_constraints:
    batch="[0-9a-f]{12}",


localrules:
    report,


rule all:
    """The default target: features, models, scores and the report."""
    input:
        PIPELINE.report,


onsuccess:
    PIPELINE.end()


onerror:
    PIPELINE.end_after_failure()


include: "rules/index.smk"
include: "rules/features.smk"
include: "rules/train.smk"
include: "rules/score.smk"
include: "rules/evaluate.smk"
include: "rules/report.smk"
