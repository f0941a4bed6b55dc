# yaml-language-server: $schema=schema.json
# Your own videos by their people: boxes, poses, tracks, and STG-NF with the published ShanghaiTech checkpoint, which needs
# no training videos of yours. The networks are the small ones of docs/features/poses.md; tracks follow boxes of a small detector.
#   snakemake --cores 2 --configfile config/folder-poses.yaml --config root=/my/videos weights=/data/weights
dataset: folder
store: store
work: work/folder-poses

features:
  boxes: {backend: onnx, weights: onnx/yolox_nano.onnx}
  poses: {backend: onnx, weights: onnx/ultralight_simplepose_256x192.onnx}
  tracks: {track_activation_threshold: 0.5, high_conf_det_threshold: 0.4}

models:
  - {name: stgnf, weights: stgnf/ShanghaiTech_85_9.tar}

protocols: [raw, stgnf-per-video]
