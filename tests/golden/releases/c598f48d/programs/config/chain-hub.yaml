# yaml-language-server: $schema=schema.json
# A pipeline whose networks all come from the Hugging Face Hub: DETR and X-CLIP. See docs/guides/chain.md.
#   features run /my/videos --config-file chain-hub --get-weights
#   snakemake --cores 4 --configfile config/chain-hub.yaml --config root=/my/videos
dataset: folder

features:
  frames: {codec: jpeg, fps: 10, max_side: 640}  # DETR takes over a second per frame on a CPU core
  flow: {backend: dis}
  boxes:
    detector: {backend: transformers, model: facebook/detr-resnet-50, side: 480}
    score: 0.7  # DETR also scores duplicates and background well above the default of 0.2
    per_class: true
    best_class: true
  cubes: lbrspr
  # X-CLIP was trained on 8 frames spread over several seconds. It sees the whole frame, not a centre crop.
  clips:
    backend: transformers
    model: microsoft/xclip-base-patch32
    length: 16
    stride: 8
    shown: [0, 2, 4, 6, 8, 10, 12, 14]
    crops: whole

models:
  - sentences
  - {name: lbrspr, epochs: 5, warmup: 1, batch: 64}
  - arnet
missing_labels: skip
protocols: [raw, gaussian-per-video]
