# Index each video in one pass, then validate the dataset against its labels and the available disk space.


rule prepare:
    """Render the videos of a synthetic dataset."""
    output:
        PIPELINE.receipt("prepare"),
    log:
        PIPELINE.log("prepare"),
    benchmark:
        PIPELINE.benchmark("prepare")
    conda:
        "../envs/core.yaml"
    threads: PIPELINE.threads("prepare")
    resources:
        mem_mb=PIPELINE.memory(1500),
        gpu=0,
        runtime=PIPELINE.minutes("prepare", unknown=30),
    params:
        request=PIPELINE.request,
    message:
        "prepare: rendering the synthetic videos {params.request}"
    script:
        "../scripts/prepare.py"


rule index:
    """Target: index every video."""
    input:
        PIPELINE.all("index"),
    message:
        "index: all videos"


rule index_batch:
    """Hash one batch of videos, and read their frame counts and timestamps."""
    input:
        PIPELINE.all("prepare"),
    output:
        PIPELINE.receipt("index"),
    log:
        PIPELINE.log("index"),
    benchmark:
        PIPELINE.benchmark("index")
    conda:
        "../envs/core.yaml"
    threads: 1
    resources:
        mem_mb=PIPELINE.memory(1500),
        gpu=0,
        runtime=PIPELINE.minutes("index"),
    params:
        name=PIPELINE.named("index"),
    message:
        "index: {params.name}"
    script:
        "../scripts/index.py"


rule survey:
    """Check frame counts against the labels, and the expected size against the free disk space."""
    input:
        PIPELINE.all("index"),
    output:
        PIPELINE.receipt("survey"),
    log:
        PIPELINE.log("survey"),
    benchmark:
        PIPELINE.benchmark("survey")
    conda:
        "../envs/core.yaml"
    threads: 1
    resources:
        mem_mb=PIPELINE.memory(1500),
        gpu=0,
        runtime=PIPELINE.minutes("survey", unknown=30),
    params:
        request=PIPELINE.request,
    message:
        "survey: checking labels and disk space, and writing the manifest {params.request}"
    script:
        "../scripts/survey.py"
