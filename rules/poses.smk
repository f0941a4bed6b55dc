# Tracked poses. `poses` finds each person's joints, with RTMPose, mmpose or AlphaPose.
#
#   reads    frames (frames.smk)
#            boxes (boxes.smk), only for a top-down network such as RTMPose
#   writes   poses   (n, 57): each person's box, two scores and 17 COCO keypoints
#   code     features/extract/poses
#   options  docs/features/poses.md
#
# `tracks` links them from frame to frame, with ByteTrack, OC-SORT or BoT-SORT.
#
#   reads    poses, or boxes (boxes.smk) with `of: boxes`
#            frames (frames.smk), only for BoT-SORT's camera motion
#   writes   ids   int64 (n): the track of each pose or box, or -1
#   code     features/extract/tracks
#   options  docs/features/tracks.md
#
# The arrays go into the feature store; a job's `input` and `output` are receipts. features.smk explains both rules.


rule poses:
    """Target: the human poses of every video."""
    input:
        PIPELINE.all(*PIPELINE.variants("poses")),
    message:
        "poses: all videos"


rule poses_batch:
    """Reads frames, and boxes for a top-down network. Writes each person's keypoints."""
    input:
        PIPELINE.before("poses"),
    output:
        PIPELINE.receipt("poses"),
    log:
        PIPELINE.log("poses"),
    benchmark:
        PIPELINE.benchmark("poses")
    priority: PIPELINE.priority("poses")
    conda:
        f"../envs/{PIPELINE.environment('poses')}.yaml"
    threads: PIPELINE.threads("poses")
    resources:
        mem_mb=PIPELINE.memory(PIPELINE.features["poses"], "poses"),
        gpu=PIPELINE.gpus("poses"),
        runtime=PIPELINE.minutes("poses"),
    params:
        feature="poses",
        videos=PIPELINE.named("poses"),
    message:
        "poses: {params.videos}"
    script:
        "../scripts/extract.py"


rule tracks:
    """Target: the tracks of every video."""
    input:
        PIPELINE.all(*PIPELINE.variants("tracks")),
    message:
        "tracks: all videos"


rule tracks_batch:
    """Reads poses or boxes, and frames for BoT-SORT. Writes a track ID for each pose or box."""
    input:
        PIPELINE.before("tracks"),
    output:
        PIPELINE.receipt("tracks"),
    log:
        PIPELINE.log("tracks"),
    benchmark:
        PIPELINE.benchmark("tracks")
    priority: PIPELINE.priority("tracks")
    conda:
        f"../envs/{PIPELINE.environment('tracks')}.yaml"
    threads: PIPELINE.threads("tracks")
    resources:
        mem_mb=PIPELINE.memory(PIPELINE.features["tracks"], "tracks"),
        gpu=PIPELINE.gpus("tracks"),
        runtime=PIPELINE.minutes("tracks"),
    params:
        feature="tracks",
        videos=PIPELINE.named("tracks"),
    message:
        "tracks: {params.videos}"
    script:
        "../scripts/extract.py"
