# yaml-language-server: $schema=schema.json
# AR-Net and RTFM on ShanghaiTech's weak split, from published features of 32 segments a video, beside baselines that need
# no training; and the network of LAD2000, which is told which frames of training videos are abnormal (docs/reference/datasets.md).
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
