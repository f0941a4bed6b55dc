# yaml-language-server: $schema=schema.json
# LBR-SPR from raw videos with the paper's networks, FlowNet2 and mmdet's YOLOv3: both modes, without and with flow.
# Datasets (docs/guides/reproduce.md): ucsd, '{name: ucsd, part: ped1, labels: masks}', avenue, shanghaitech
#   snakemake --cores 4 --configfile config/lbrspr.yaml --config root=/data/UCSD_Anomaly_Dataset.v1p2
dataset: ucsd
work: work/lbrspr/{dataset}

features:
  flow: lbrspr
  boxes: lbrspr
  cubes: lbrspr
  motion: {backend: dis, noise_gate: true, thumbnails: 120}  # for the strongest baselines

models:
  - {name: lbrspr, label: partial, use_flow: false}
  - {name: lbrspr, label: partial-flow}
  - {name: lbrspr, label: merge, mode: merge, use_flow: false}
  - {name: lbrspr, label: merge-flow, mode: merge}

protocols: [lbrspr-published, lbrspr-merge]
