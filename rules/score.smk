# Anomaly scores per frame, and per object for models that score objects.


rule score:
    """Target: score the videos with every model."""
    input:
        PIPELINE.all("score"),
    message:
        "score: all models"


rule score_model:
    """Score the videos with one trained model, or with several cheap ones in turn."""
    input:
        PIPELINE.before("score"),
    output:
        PIPELINE.receipt("score"),
    log:
        PIPELINE.log("score"),
    benchmark:
        PIPELINE.benchmark("score")
    priority: PIPELINE.priority("score")
    conda:
        f"../envs/{PIPELINE.environment('score')}.yaml"
    threads: PIPELINE.cores_of_model("score")
    resources:
        mem_mb=PIPELINE.memory(8000, "score"),
        gpu=PIPELINE.gpus_of_model("score"),
        runtime=PIPELINE.minutes("score", unknown=60),
    params:
        name=PIPELINE.named("score"),
    message:
        "score: {params.name}"
    script:
        "../scripts/score.py"
