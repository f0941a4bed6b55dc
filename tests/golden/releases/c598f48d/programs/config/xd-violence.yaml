# yaml-language-server: $schema=schema.json
# AR-Net and RTFM on XD-Violence, from the official I3D features with one file per crop (docs/reference/datasets.md#xd_violence).
#   snakemake --cores 2 --configfile config/xd-violence.yaml --config root=/data/XD-Violence
dataset: xd_violence
store: store
work: work/xd-violence

features:
  clips: {backend: import, provenance: xd}

models:
  - {name: arnet, label: AR-Net 0, seed: 0}
  - {name: arnet, label: AR-Net 1, seed: 1}
  - {name: arnet, label: AR-Net 2, seed: 2}
  - {name: rtfm, label: RTFM 0, seed: 0}
  - {name: rtfm, label: RTFM 1, seed: 1}
  - {name: rtfm, label: RTFM 2, seed: 2}

protocols: [raw]
