# yaml-language-server: $schema=schema.json
# Poses and tracks of people who fall, in rooms with few people. Weak boxes extend tracks, but never start one.
# It is not measured in crowds, and does not make STG-NF a fall detector. See docs/features/tracks.md.
#   features run /my/videos --config-file falls --get-weights
#   snakemake --cores 4 --configfile config/falls.yaml --config root=/my/videos
dataset: folder

features:
  frames: {codec: jpeg, max_side: 428}
  boxes:
    detector: {backend: onnx, weights: yolox_nano.onnx, floor: 0.02}
    score: 0.02
    per_class: true
    best_class: false  # a person on the floor often scores higher as a cat or a dog
  poses: {preset: rtmpose, min_score: 0.02}
  tracks: bytetrack
  # No `cubes`: they would be cut from every weak box.

models:
  - {name: stgnf, max_missing: 8}
missing_labels: skip
protocols: [raw, gaussian-per-video]
