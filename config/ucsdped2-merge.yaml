# yaml-language-server: $schema=schema.json
# LBR-SPR's full method on UCSD Ped2: it trains on all clips, on frames and flow (docs/models/lbrspr.md).
#   features run --config-file ucsdped2-merge --get-data --get-weights
# The settings are the authors', except that DIS replaces FlowNet2 and YOLOX-nano replaces YOLOv3.
# On a CPU with AMX or AVX-512 BF16, and only there, this is much faster: --config models.lbrspr.precision=bfloat16
dataset: {name: ucsd, part: ped2}
store: store
work: work/ucsdped2-merge

features:
  flow: {preset: lbrspr, backend: dis}
  boxes: {preset: lbrspr, detector: {backend: onnx, weights: onnx/yolox_nano.onnx}, motion: {backend: flow}}
  cubes: lbrspr
  motion: {backend: dis, noise_gate: true, thumbnails: 120}  # for the strongest baselines

models:
  - {name: lbrspr, mode: merge, use_flow: true, epochs: 30, seed: 0}

protocols: [lbrspr-published, lbrspr-merge]  # the first is printed; the second also counts the training frames
