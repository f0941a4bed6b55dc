# Dense optical flow between pairs of frames, with RAFT, FlowNet2, TV-L1 or DIS.
#
#   reads    frames (frames.smk)
#   writes   flow   (rows, 2, height, width): x and y in pixels, stored as int16 and read as float32
#   code     features/extract/flow
#   options  docs/features/flow.md
#
# The arrays go into the feature store; a job's `input` and `output` are receipts. features.smk explains both rules.


rule flow:
    """Target: the optical flow of every video."""
    input:
        PIPELINE.all(*PIPELINE.variants("flow")),
    message:
        "flow: all videos"


rule flow_batch:
    """Reads the frames of one batch of videos. Writes their optical flow."""
    input:
        PIPELINE.before("flow"),
    output:
        PIPELINE.receipt("flow"),
    log:
        PIPELINE.log("flow"),
    benchmark:
        PIPELINE.benchmark("flow")
    priority: PIPELINE.priority("flow")
    conda:
        f"../envs/{PIPELINE.environment('flow')}.yaml"
    threads: PIPELINE.threads("flow")
    resources:
        mem_mb=PIPELINE.memory(PIPELINE.features["flow"], "flow"),
        gpu=PIPELINE.gpus("flow"),
        runtime=PIPELINE.minutes("flow"),
    params:
        feature="flow",
        videos=PIPELINE.named("flow"),
    message:
        "flow: {params.videos}"
    script:
        "../scripts/extract.py"
