# Model training on the stored features of the training videos.


rule train:
    """Target: train every model."""
    input:
        PIPELINE.all("train"),
    message:
        "train: all models"


rule train_model:
    """Train one model on its stored features, or several cheap ones in turn."""
    input:
        PIPELINE.before("train"),
    output:
        PIPELINE.receipt("train"),
    log:
        PIPELINE.log("train"),
    benchmark:
        PIPELINE.benchmark("train")
    priority: PIPELINE.priority("train")
    conda:
        f"../envs/{PIPELINE.environment('train')}.yaml"
    threads: PIPELINE.cores_of_model("train")
    resources:
        mem_mb=PIPELINE.memory(8000, "train"),
        gpu=PIPELINE.gpus_of_model("train"),
        runtime=PIPELINE.minutes("train", unknown=240),
    params:
        name=PIPELINE.named("train"),
    message:
        "train: {params.name}"
    script:
        "../scripts/train.py"
