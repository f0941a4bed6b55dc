# `bench.acceptance` on all 86 clips: frames, I3D, AR-Net, and short runs of RTFM and LAD.
dataset: folder

features:
  frames: {codec: jpeg, max_side: 428}
  clips: {preset: i3d, weights: rgb_scratch.pt}

models:
  - {name: arnet, seeds: [0, 1, 2, 3, 4]}
  # Rounding alone moves the AUC of one short training by several points.
  - {name: rtfm, steps: 100, segments: 8, seeds: [0, 1, 2, 3, 4]}
  - {name: lad, max_epoch: 4}
