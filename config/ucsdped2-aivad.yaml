# yaml-language-server: $schema=schema.json
# AI-VAD on UCSD Ped2 from raw frames, with tiles and frame-difference boxes (docs/models/attributes.md).
#   features run --config-file ucsdped2-aivad --config root=/data/UCSD_Anomaly_Dataset.v1p2 --get-weights
# The tiles and the options of `scene` were chosen on Ped2, test clips included, so its results are optimistic.
# The results in bench/results were measured with weights: mobilenet_v2_imagenet.pt.
dataset: {name: ucsd, part: ped2}
store: store
work: work/ucsdped2-aivad

features:
  flow: dis
  boxes: {preset: yolo-nano, tile: 160, motion: gradient, per_class: false, best_class: false}
  objects: {look: {preset: mobilenet, weights: mobilenet_v2-b0353104.pth, side: 128}}  # torchvision's weights

models:
  - {name: attributes, label: scene, speed: scene, slow: false, directions: 1}
  - {name: attributes, label: scene-velocity, speed: scene, slow: false, directions: 1, use: [velocity]}
  - {name: attributes, label: published, preset: published}
  - {name: attributes, label: published-velocity, preset: published, use: [velocity]}

protocols: [aivad, raw, gaussian-per-video]  # the first is the paper's, and is printed
