# yaml-language-server: $schema=schema.json
# Pose-based detection on your own videos: boxes, poses, tracks, and STG-NF with the pretrained ShanghaiTech checkpoint,
# so no training videos are needed. The detector and pose estimator are small ONNX models (docs/features/poses.md).
#   snakemake --cores 2 --configfile config/folder-poses.yaml --config root=/my/videos weights=/data/weights
dataset: folder
store: store
work: work/folder-poses

features:
  # The last two options reuse the stored boxes of earlier releases. Without them, people in front of furniture are kept.
  boxes: {backend: onnx, weights: onnx/yolox_nano.onnx, per_class: false, best_class: false}
  poses: {backend: onnx, weights: onnx/ultralight_simplepose_256x192.onnx}
  tracks: bytetrack

models:
  - {name: stgnf, weights: stgnf/ShanghaiTech_85_9.tar}

protocols: [raw, stgnf-per-video]
