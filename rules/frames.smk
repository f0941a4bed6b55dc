# Frames: each video is decoded, sampled and resized.
#
#   reads    the video file or image folder
#   writes   frames          uint8 (n, height, width, 3), RGB, lossless or as JPEG
#            frame_numbers   int64 (n): each frame's index in the video
#            seconds         float64 (n): its timestamp
#   code     features/extract/frames
#   options  docs/features/frames.md
#
# By default, frames are not stored. Later jobs wait for this rule only if they are stored as JPEG, which changes the
# pixels; otherwise they can decode the video themselves.
#
# The arrays go into the feature store; a job's `input` and `output` are receipts. features.smk explains both rules.


rule frames:
    """Target: the sampled frames of every video."""
    input:
        PIPELINE.all(*PIPELINE.variants("frames")),
    message:
        "frames: all videos"


rule frames_batch:
    """Reads one batch of videos. Writes their sampled frames."""
    input:
        PIPELINE.before("frames"),
    output:
        PIPELINE.receipt("frames"),
    log:
        PIPELINE.log("frames"),
    benchmark:
        PIPELINE.benchmark("frames")
    priority: PIPELINE.priority("frames")
    conda:
        f"../envs/{PIPELINE.environment('frames')}.yaml"
    threads: PIPELINE.threads("frames")
    resources:
        mem_mb=PIPELINE.memory(PIPELINE.features["frames"], "frames"),
        gpu=PIPELINE.gpus("frames"),
        runtime=PIPELINE.minutes("frames"),
    params:
        feature="frames",
        videos=PIPELINE.named("frames"),
    message:
        "frames: {params.videos}"
    script:
        "../scripts/extract.py"
