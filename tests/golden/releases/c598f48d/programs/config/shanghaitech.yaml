# yaml-language-server: $schema=schema.json
# LBR-SPR on ShanghaiTech with the reference settings, except that DIS replaces FlowNet2 and YOLOX-nano replaces YOLOv3.
#   snakemake --profile profiles/slurm --configfile config/shanghaitech.yaml --config root=/data/shanghaitech weights=/data/weights
# To use DETR, which is as large and slow as YOLOv3, instead of YOLOX-nano (docs/features/boxes.md#transformers):
#   boxes: {preset: lbrspr, score: 0.7, detector: {backend: transformers, model: facebook/detr-resnet-50, side: 480}}
dataset: shanghaitech
store: store
work: work/shanghaitech

features:
  flow: {preset: lbrspr, backend: dis}
  boxes: {preset: lbrspr, detector: {backend: onnx, weights: onnx/yolox_nano.onnx}, motion: {backend: flow}}
  cubes: lbrspr

models:
  - name: lbrspr
    mode: test
    epochs: 30

protocols: [raw, lbrspr-per-video, lbrspr-published]
