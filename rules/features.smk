# Feature extraction. Each feature has a target rule (`snakemake flow`) and a rule that processes one batch of videos.
# If the config lists variants, `flow` builds all of them and `flow-raft` builds one.


for name, memory in PIPELINE.features.items():

    rule:
        """Target: this feature of every video."""
        name:
            name
        input:
            PIPELINE.all(*PIPELINE.variants(name)),
        message:
            f"{name}: all videos"

    rule:
        """Compute this feature for one batch of videos."""
        name:
            f"{name}_batch"
        input:
            PIPELINE.before(name),
        output:
            PIPELINE.receipt(name),
        log:
            PIPELINE.log(name),
        benchmark:
            PIPELINE.benchmark(name)
        conda:
            f"../envs/{PIPELINE.environment(name)}.yaml"
        threads: PIPELINE.threads(name)
        resources:
            mem_mb=PIPELINE.memory(memory, name),
            gpu=PIPELINE.gpus(name),
            runtime=PIPELINE.minutes(name),
        params:
            feature=name,
            videos=PIPELINE.named(name),
        message:
            f"{name}: {{params.videos}}"
        script:
            "../scripts/extract.py"
