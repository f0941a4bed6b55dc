# A custom model that scores objects, on the features of config/ucsdped2.yaml (docs/guides/own-code-recipes.md#score-objects).
#   features run --config-file examples/neighbours/ucsdped2.yaml --config root=/data/ucsdped2 weights=/data/weights
dataset: {name: ucsd, part: ped2}
work: work/ucsdped2-neighbours

features:
  flow: {preset: lbrspr, backend: dis}
  boxes: {preset: lbrspr, detector: {backend: onnx, weights: onnx/yolox_nano.onnx}, motion: {backend: flow}}
  cubes: lbrspr

models: ["neighbours.py:Neighbours"]

protocols: [raw]
