# `bench.acceptance` on 16 of the clips: chain-small, with the weights that are available for tests.
dataset: folder

features:
  frames: {codec: jpeg, max_side: 428}
  flow: {preset: raft-small, size: 128, iterations: 6}
  boxes: yolo-nano
  poses: ultralight_simplepose_256x192.onnx
  tracks: bytetrack
  cubes: lbrspr
  clips: {preset: i3d, weights: rgb_scratch.pt}

models:
  - {name: lbrspr, epochs: 1, warmup: 0, batch: 64}
  - stgnf
  - arnet
  - {name: lad, max_epoch: 10}
missing_labels: skip
protocols: [raw, gaussian-per-video]
