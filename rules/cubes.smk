# Spatio-temporal cubes: each box is cropped from its frame and the neighbouring frames, and resized.
#
#   reads    frames (frames.smk)
#            boxes (boxes.smk)
#            flow (flow.smk), if the config has it, unless `with_flow: false`
#   writes   cubes        uint8 (n, frames, patch, patch, 3), RGB
#            flow_cubes   (n, frames, 2, patch, patch), if flow is read
#            boxes        the box of each cube
#   code     features/extract/cubes
#   options  docs/features/cubes.md
#
# The arrays go into the feature store; a job's `input` and `output` are receipts. features.smk explains both rules.


rule cubes:
    """Target: the spatio-temporal cubes of every video."""
    input:
        PIPELINE.all(*PIPELINE.variants("cubes")),
    message:
        "cubes: all videos"


rule cubes_batch:
    """Reads frames, boxes and optionally flow. Writes a cube, and a flow cube, for each box."""
    input:
        PIPELINE.before("cubes"),
    output:
        PIPELINE.receipt("cubes"),
    log:
        PIPELINE.log("cubes"),
    benchmark:
        PIPELINE.benchmark("cubes")
    priority: PIPELINE.priority("cubes")
    conda:
        f"../envs/{PIPELINE.environment('cubes')}.yaml"
    threads: PIPELINE.threads("cubes")
    resources:
        mem_mb=PIPELINE.memory(PIPELINE.features["cubes"], "cubes"),
        gpu=PIPELINE.gpus("cubes"),
        runtime=PIPELINE.minutes("cubes"),
    params:
        feature="cubes",
        videos=PIPELINE.named("cubes"),
    message:
        "cubes: {params.videos}"
    script:
        "../scripts/extract.py"
