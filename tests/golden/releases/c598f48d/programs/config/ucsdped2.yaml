# yaml-language-server: $schema=schema.json
# LBR-SPR on UCSD Ped2 with the reference settings, except that DIS replaces FlowNet2 and YOLOX-nano replaces YOLOv3.
#   snakemake --cores 2 --configfile config/ucsdped2.yaml --config root=/data/UCSD_Anomaly_Dataset.v1p2 weights=/data/weights
# To use RAFT instead of DIS: flow: {preset: lbrspr, backend: raft, model: small, weights: raft_small_C_T_V2-01064c6d.pth}
# To use DETR, which is as large and slow as YOLOv3, instead of YOLOX-nano (docs/features/boxes.md#transformers):
#   boxes: {preset: lbrspr, score: 0.7, detector: {backend: transformers, model: facebook/detr-resnet-50, side: 480}}
dataset: {name: ucsd, part: ped2}
store: store
work: work/ucsdped2

features:
  flow: {preset: lbrspr, backend: dis}
  boxes: {preset: lbrspr, detector: {backend: onnx, weights: onnx/yolox_nano.onnx}, motion: {backend: flow}}
  cubes: lbrspr

models:
  - name: lbrspr
    mode: test
    epochs: 30

protocols: [raw, lbrspr-per-video, lbrspr-published]
