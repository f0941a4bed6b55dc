# A custom model that trains on frames, without weights or a GPU (docs/benchmarks/accuracy.md#examples).
#   features run --config-file examples/frame_prediction/ucsdped2.yaml --config root=/data/ucsdped2
dataset: {name: ucsd, part: ped2}
work: work/ucsdped2-frame-prediction

features:
  frames: lossless
  motion: {backend: dis, noise_gate: true, thumbnails: 120}  # only for the baselines

models:
  - {name: "predictor.py:Predictor", seeds: [0, 1, 2]}

protocols: [raw]
