# Clip features: each clip, typically of 16 frames, is embedded by I3D, CLIP or another backbone.
#
#   reads    frames (frames.smk)
#            flow (flow.smk), only for a flow stream
#   writes   features      float32 (clips, crops, channels)
#            start, stop   the frames that each clip covers
#   code     features/extract/clips
#   options  docs/features/clips.md
#
# The arrays go into the feature store; a job's `input` and `output` are receipts. features.smk explains both rules.


rule clips:
    """Target: the clip features of every video, such as I3D's."""
    input:
        PIPELINE.all(*PIPELINE.variants("clips")),
    message:
        "clips: all videos"


rule clips_batch:
    """Reads frames, and flow for a flow stream. Writes the embedding of each clip."""
    input:
        PIPELINE.before("clips"),
    output:
        PIPELINE.receipt("clips"),
    log:
        PIPELINE.log("clips"),
    benchmark:
        PIPELINE.benchmark("clips")
    priority: PIPELINE.priority("clips")
    conda:
        f"../envs/{PIPELINE.environment('clips')}.yaml"
    threads: PIPELINE.threads("clips")
    resources:
        mem_mb=PIPELINE.memory(PIPELINE.features["clips"], "clips"),
        gpu=PIPELINE.gpus("clips"),
        runtime=PIPELINE.minutes("clips"),
    params:
        feature="clips",
        videos=PIPELINE.named("clips"),
    message:
        "clips: {params.videos}"
    script:
        "../scripts/extract.py"
