# Feature extraction. Each feature has a target rule (`snakemake flow`) and a rule that processes one batch of videos.
# The two have different names because a rule with wildcards cannot be a target.
# If the config lists variants, `flow` builds all of them and `flow-raft` builds one.
#
# What each feature reads. `PIPELINE.before` takes it from the recipe's `reads`, so it depends on the config:
#
#   frames         the video
#   flow, motion   frames
#   maps           frames
#   boxes          frames; flow, with the motion backend `flow`
#   poses          frames; boxes, for a top-down network
#   tracks         poses or boxes; frames, for BoT-SORT's camera motion
#   person_labels  poses, and the dataset's masks
#   cubes          frames, boxes; flow, for flow cubes
#   clips          frames; flow, for a flow stream
#   objects        those of boxes, flow, poses and tracks that are configured; frames, for appearance embeddings
#   things         the video, at full size
#   cells          frames, flow
#   patches        motion
#
# A job waits for `frames` only if they are stored as JPEG; otherwise it can decode the video itself.
# An `import` backend reads precomputed files instead.


for name, memory in PIPELINE.features.items():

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
