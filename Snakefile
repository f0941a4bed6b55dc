# Video anomaly detection, from raw videos to an evaluation report.
#
#   snakemake --cores N      compute features, train, score, evaluate and write the report
#   snakemake -n             dry run: list the jobs that would run, then their cost and reasons
#   snakemake --rulegraph    print the graph of rules (--dag for the graph of jobs); see docs/guides/snakemake.md
#
# The feature store decides what to compute; Snakemake decides when and where. The plan is drafted here, and saved once
# the targets are known (features/pipeline/snakemake/invocation.py). Jobs read nothing else. Rules refer to batches of
# videos by ID. The work itself is in the `features` package.

import os
import sys

from snakemake.utils import min_version

min_version("9.27")

# Cluster jobs start as `python -m snakemake`, so a user's own features.py in the working directory would hide the package.
sys.path[:] = [
    folder
    for folder in sys.path
    if not os.path.isfile(os.path.join(folder, "features.py"))
]

from features.utils.packages import opencv_problem

# The workflow's modules import OpenCV.
OPENCV_PROBLEM = opencv_problem()
if OPENCV_PROBLEM:
    sys.exit(f"features: {OPENCV_PROBLEM}")

from features.pipeline.workflow import default_config_file, load_workflow

# Load the default config only if no other is given, on the command line or by a workflow that uses this one as a
# module. Otherwise Snakemake would merge the default's features into it.
if not (workflow.config_settings.configfiles or workflow.modifier.skip_configfile):

    configfile: default_config_file()


PIPELINE = load_workflow(
    config,
    main=workflow.is_main_process,
    files=workflow.config_settings.configfiles or ["config.yaml"],
    changes=workflow.config_settings.config,
    folder=workflow.current_basedir.get_path_or_uri(secret_free=True),
    run=workflow,
)


envvars:
    "FEATURES_PLAN",


# Used with `--sdm apptainer`. Build it from envs/container.def.
container: "vad.sif"


wildcard_constraints:
    batch="[0-9a-f]{12}",


rule all:
    """The default target: features, models, scores and the report."""
    input:
        PIPELINE.report,


onsuccess:
    PIPELINE.end()


onerror:
    PIPELINE.end_after_failure()


# The stages in order. features.smk includes frames.smk, flow.smk, boxes.smk, poses.smk, cubes.smk and clips.smk.
include: "rules/index.smk"
include: "rules/features.smk"
include: "rules/train.smk"
include: "rules/score.smk"
include: "rules/evaluate.smk"
include: "rules/report.smk"
