# yaml-language-server: $schema=schema.json
# STG-NF's released checkpoint on the HR-ShanghaiTech skeleton CSV files (docs/reference/datasets.md#trajectories).
# It trains nothing, and shares its features with hr-shanghaitech.yaml, which trains nine models.
#   features run --config-file hr-shanghaitech-checkpoint --config root=/data/HR-ShanghaiTech --get-weights
dataset: trajectories
work: work/hr-shanghaitech-checkpoint

features:
  poses: import
  tracks: import

models:
  - {name: stgnf, label: checkpoint filled, weights: stgnf/ShanghaiTech_85_9.tar, fill: true}

protocols: [stgnf-per-video, raw]
