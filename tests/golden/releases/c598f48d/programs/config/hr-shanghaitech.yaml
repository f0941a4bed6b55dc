# yaml-language-server: $schema=schema.json
# STG-NF on the HR-ShanghaiTech skeleton CSV files (docs/reference/datasets.md#trajectories): corrected and reference
# windowing with three seeds each, the pretrained checkpoint, and training-free baselines.
#   snakemake --cores 2 --configfile config/hr-shanghaitech.yaml --config root=/data/HR-ShanghaiTech weights=/data/weights
dataset: trajectories
store: store
work: work/hr-shanghaitech

features:
  poses: import
  tracks: import

models:
  - {name: stgnf, label: sound 29, windows: sound, seed: 29}
  - {name: stgnf, label: sound 0, windows: sound, seed: 0}
  - {name: stgnf, label: sound 1, windows: sound, seed: 1}
  - {name: stgnf, label: published 29, windows: published, seed: 29}
  - {name: stgnf, label: published 0, windows: published, seed: 0}
  - {name: stgnf, label: published 1, windows: published, seed: 1}
  - {name: stgnf, label: published filled 29, windows: published, fill: true, seed: 29}
  - {name: stgnf, label: published filled 0, windows: published, fill: true, seed: 0}
  - {name: stgnf, label: published filled 1, windows: published, fill: true, seed: 1}
  - {name: stgnf, label: checkpoint, weights: stgnf/ShanghaiTech_85_9.tar}
  - {name: stgnf, label: checkpoint filled, weights: stgnf/ShanghaiTech_85_9.tar, fill: true}

protocols: [raw, stgnf-per-video]
