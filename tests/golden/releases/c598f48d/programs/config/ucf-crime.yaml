# yaml-language-server: $schema=schema.json
# AR-Net, RTFM and training-free baselines on UCF-Crime, from precomputed clip or segment features. Training uses only
# video-level labels (docs/reference/datasets.md#ucf_crime).
#   snakemake --cores 2 --configfile config/ucf-crime.yaml --config root=/data/UCF-Crime
# To use RTFM's ten-crop I3D features instead of C3D segments: features: {clips: {backend: import, provenance: rtfm-ucf}}
dataset: ucf_crime
store: store
work: work/ucf-crime

features:
  clips: {backend: import, provenance: sultani}

models:
  - {name: arnet, label: AR-Net 0, seed: 0}
  - {name: arnet, label: AR-Net 1, seed: 1}
  - {name: arnet, label: AR-Net 2, seed: 2}
  - {name: rtfm, label: RTFM 0, seed: 0}
  - {name: rtfm, label: RTFM 1, seed: 1}
  - {name: rtfm, label: RTFM 2, seed: 2}

protocols: [raw]
