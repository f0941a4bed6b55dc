# MULDE on the object features of config/ucsdped2-attributes.yaml, beside AI-VAD (docs/benchmarks/accuracy.md#mulde).
#   features run --config-file examples/mulde/ucsdped2.yaml --config root=/data/ucsdped2 weights=[/data/ucsdped2,/data/weights]
dataset: {name: ucsd, part: ped2}
work: work/ucsdped2-mulde

features:
  flow: {backend: dis, size: 480}
  boxes: {backend: import, files: [vec_boxes_train.npz, vec_boxes_test.npz]}
  objects: {look: {preset: mobilenet, weights: mobilenet_v2-b0353104.pth, side: 128}}

models:
  - {name: "mulde.py:Mulde", seeds: [0, 1, 2]}
  - attributes

protocols: [raw, gaussian-per-video]
