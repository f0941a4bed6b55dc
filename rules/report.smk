# The HTML report of a run.


rule report:
    """Write summary.txt into the work folder, and report.html unless the config has `report: table`."""
    input:
        PIPELINE.results,
    output:
        # Included unchanged in `snakemake --report`.
        report(PIPELINE.report, category="Results"),
    log:
        PIPELINE.report_log,
    benchmark:
        PIPELINE.report_benchmark
    localrule: True
    conda:
        f"../envs/{PIPELINE.page}.yaml"
    threads: PIPELINE.threads("report")
    resources:
        mem_mb=PIPELINE.memory(2000),
        gpu=0,
        runtime=30,
    params:
        request=PIPELINE.request,
    message:
        "report: {output} {params.request}"
    script:
        "../scripts/report.py"
