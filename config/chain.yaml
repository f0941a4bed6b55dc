# yaml-language-server: $schema=schema.json
# The full pipeline with full-size networks, for a GPU or a cluster. See docs/guides/chain.md.
#   features run /my/videos --config-file chain
#   snakemake --cores 4 --configfile config/chain.yaml --config root=/my/videos
dataset: folder

features:
  frames: {codec: jpeg, max_side: 856}  # larger videos are scaled down to the width of ShanghaiTech
  flow: raft
  boxes: {preset: yolo, per_class: true, best_class: true}  # both matter only on UCSD, Avenue and ShanghaiTech
  poses: rtmpose
  tracks: bytetrack
  cubes: lbrspr
  clips: i3d

models: [lbrspr, {name: stgnf, max_missing: 8}, arnet, lad]
missing_labels: skip
protocols: [raw, gaussian-per-video]
