# yaml-language-server: $schema=schema.json
# STG-NF on PoseLift as its paper's code reads it: frames in text order, and y before x (docs/reference/datasets.md#poselift).
# Other models need upright people, so remove axes: xy for them.
#   features run --config-file poselift --config root=/data/PoseLift
dataset: poselift
work: work/poselift

features:
  poses: {backend: import, provenance: poselift, axes: xy}
  tracks: import

models:
  - {name: stgnf, label: published, windows: published, frame_order: string, seeds: [0, 1, 2]}

protocols: [stgnf-per-video, raw]
