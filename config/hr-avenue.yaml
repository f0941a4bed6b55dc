# yaml-language-server: $schema=schema.json
# STG-NF on the HR-Avenue skeleton CSV files, evaluated on the frames that its papers use
# (docs/reference/datasets.md#trajectories): three seeds, and the authors' checkpoint from ShanghaiTech.
#   features run --config-file hr-avenue --config root=/data/HR-Avenue --get-weights
dataset: {name: trajectories, part: avenue}
work: work/hr-avenue

features:
  poses: import
  tracks: import

models:
  - {name: stgnf, label: published filled, windows: published, fill: true, seeds: [29, 0, 1]}
  - {name: stgnf, label: checkpoint filled, weights: stgnf/ShanghaiTech_85_9.tar, fill: true}

protocols: [stgnf-per-video, raw]
