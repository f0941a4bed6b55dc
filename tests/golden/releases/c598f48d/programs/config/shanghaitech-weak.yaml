# yaml-language-server: $schema=schema.json
# AR-Net, RTFM and training-free baselines on ShanghaiTech's weak split, from precomputed features with 32 segments per
# video. The LAD2000 model also trains on frame labels (docs/reference/datasets.md#shanghaitech-weak).
#   python examples/segments_from_npz.py shanghaitech-weak ARCHIVES /data/ShanghaiTech-I3D
#   snakemake --cores 2 --configfile config/shanghaitech-weak.yaml --config root=/data/ShanghaiTech-I3D
dataset: {name: shanghaitech-weak, supervised: true}
store: store
work: work/shanghaitech-weak

features:
  clips: {backend: import, provenance: arnet-segments}

models:
  - {name: arnet, label: AR-Net 0, seed: 0}
  - {name: arnet, label: AR-Net 1, seed: 1}
  - {name: arnet, label: AR-Net 2, seed: 2}
  - {name: arnet, label: AR-Net 3, seed: 3}
  - {name: arnet, label: AR-Net 4, seed: 4}
  - {name: rtfm, label: RTFM 0, seed: 0}
  - {name: rtfm, label: RTFM 1, seed: 1}
  - {name: rtfm, label: RTFM 2, seed: 2}
  - {name: rtfm, label: RTFM 3, seed: 3}
  - {name: rtfm, label: RTFM 4, seed: 4}
  - {name: lad, label: LAD 0, seed: 0}

protocols: [raw]
