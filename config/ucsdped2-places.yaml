# yaml-language-server: $schema=schema.json
# Anomaly localization on UCSD Ped2: a GRU with attention, and boosted trees on a grid of cells (docs/models/localisation.md).
# Both train on the masks of test clips, so cross-validation scores each clip with a model that has not seen it.
#   snakemake --cores 2 --configfile config/ucsdped2-places.yaml --config root=/data/UCSD_Anomaly_Dataset.v1p2 weights=/data/weights
# To use ResNet-18 instead of MobileNetV2: maps: {backend: timm, model: resnet18.a1_in1k}
dataset: {name: ucsd, part: ped2}
store: store
work: work/ucsdped2-places

features:
  flow: dis
  boxes: {preset: lbrspr, detector: {backend: onnx, weights: onnx/yolox_nano.onnx}, motion: {backend: flow}}
  maps: {backend: mobilenet, weights: mobilenet_v2-b0353104.pth}  # torchvision's weights
  cells: grid

models:
  - {name: gru, folds: 4}
  - {name: cells, folds: 4}

protocols: [raw]
