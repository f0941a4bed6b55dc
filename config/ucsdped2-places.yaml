# yaml-language-server: $schema=schema.json
# Where in the scene, on UCSD Ped2: a recurrent network with attention, and boosted trees on a grid of cells. Both learn
# from the masks of test clips, so each clip is scored by a model that has not seen it.
#   snakemake --cores 2 --configfile config/ucsdped2-places.yaml --config root=/data/UCSD_Anomaly_Dataset.v1p2 weights=/data/weights
# ResNet-18 instead of MobileNetV2: maps: {backend: timm, model: resnet18.a1_in1k}
# The figures in docs/models/localization.md were measured with weights: mobilenet_v2_imagenet.pt.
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
