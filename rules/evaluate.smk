# Metrics for every model and baseline, under each configured protocol.


rule evaluate:
    """Target: the metrics of every model and baseline."""
    input:
        PIPELINE.all("evaluate"),
    message:
        "evaluate: all models"


rule evaluate_scores:
    """Compare the scores of all models and baselines with the labels."""
    input:
        PIPELINE.before("evaluate"),
    output:
        PIPELINE.receipt("evaluate"),
    log:
        PIPELINE.log("evaluate"),
    benchmark:
        PIPELINE.benchmark("evaluate")
    conda:
        "../envs/core.yaml"
    threads: PIPELINE.cores_to_evaluate()
    resources:
        mem_mb=PIPELINE.memory(4000, "evaluate"),
        gpu=0,
        runtime=PIPELINE.minutes("evaluate", unknown=60),
    params:
        name=PIPELINE.named("evaluate"),
    message:
        "evaluate: {params.name}"
    script:
        "../scripts/evaluate.py"
