# Object boxes, from a detector (YOLO, mmdet, DETR) or from motion.
#
#   reads    frames (frames.smk)
#            flow (flow.smk), only with the motion backend `flow`
#   writes   boxes   (n, 7): x1, y1, x2, y2, score, label and origin of each box
#   code     features/extract/boxes
#   options  docs/features/boxes.md
#
# The arrays go into the feature store; a job's `input` and `output` are receipts. features.smk explains both rules.


rule boxes:
    """Target: the object boxes of every video."""
    input:
        PIPELINE.all(*PIPELINE.variants("boxes")),
    message:
        "boxes: all videos"


rule boxes_batch:
    """Reads frames, and flow if motion is found in it. Writes the boxes of each frame."""
    input:
        PIPELINE.before("boxes"),
    output:
        PIPELINE.receipt("boxes"),
    log:
        PIPELINE.log("boxes"),
    benchmark:
        PIPELINE.benchmark("boxes")
    priority: PIPELINE.priority("boxes")
    conda:
        f"../envs/{PIPELINE.environment('boxes')}.yaml"
    threads: PIPELINE.threads("boxes")
    resources:
        mem_mb=PIPELINE.memory(PIPELINE.features["boxes"], "boxes"),
        gpu=PIPELINE.gpus("boxes"),
        runtime=PIPELINE.minutes("boxes"),
    params:
        feature="boxes",
        videos=PIPELINE.named("boxes"),
    message:
        "boxes: {params.videos}"
    script:
        "../scripts/extract.py"
