# Feature extraction. Each feature has a target rule (`snakemake flow`) and a rule that processes one batch of videos
# (`flow_batch`). The two have different names because a rule with wildcards cannot be a target.
#
# A job writes its arrays into the feature store, one artifact per video. Its `output` is a receipt, a small JSON
# file that records what it did. Its `input` is the receipts of the jobs whose results it reads.
# `PIPELINE.before` takes those from the recipe's `reads`, so they depend on the config, and stored results need no job.
# An `import` backend reads precomputed files instead.
#
# A rule of your own takes `rules.flow.input`. With a `{video}` wildcard, that is one file for the flow of that video,
# which `features.read` opens; see docs/guides/snakemake.md.


include: "frames.smk"
include: "flow.smk"
include: "boxes.smk"
include: "poses.smk"
include: "cubes.smk"
include: "clips.smk"


# The loop below gives the same two rules to plug-ins, to variants and to the remaining features. If the config lists
# variants, `flow` builds all of them and `flow-raft` builds one. The remaining features read:
#
#   motion, maps   frames
#   person_labels  poses, and the dataset's masks
#   objects        those of boxes, flow, poses and tracks that are configured; frames, for appearance embeddings
#   things         the video, at full size
#   cells          frames, flow
#   patches        motion
#
# Change a directive both here and in the files above; tests/pipeline/snakemake/test_rules.py keeps them equal.
MAIN_FEATURES = ("frames", "flow", "boxes", "poses", "tracks", "cubes", "clips")


for name, memory in PIPELINE.features.items():
    if name in MAIN_FEATURES:
        continue

    rule:
        name:
            name
        input:
            PIPELINE.all(*PIPELINE.variants(name)),
        message:
            f"{name}: all videos"

    rule:
        name:
            f"{name}_batch"
        input:
            PIPELINE.before(name),
        output:
            PIPELINE.receipt(name),
        log:
            PIPELINE.log(name),
        benchmark:
            PIPELINE.benchmark(name)
        priority: PIPELINE.priority(name)
        conda:
            f"../envs/{PIPELINE.environment(name)}.yaml"
        threads: PIPELINE.threads(name)
        resources:
            mem_mb=PIPELINE.memory(memory, name),
            gpu=PIPELINE.gpus(name),
            runtime=PIPELINE.minutes(name),
        params:
            feature=name,
            videos=PIPELINE.named(name),
        message:
            f"{name}: {{params.videos}}"
        script:
            "../scripts/extract.py"

    # Snakemake takes only a literal string as a rule's docstring. `rules` also finds a rule that a module renames.
    getattr(rules, name).rule.docstring = PIPELINE.description(name)
    getattr(rules, f"{name}_batch").rule.docstring = (
        f"Compute {name} for one batch of videos."
    )
