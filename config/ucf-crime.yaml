# yaml-language-server: $schema=schema.json
# AR-Net and RTFM on UCF-Crime from published features of clips or segments, beside baselines that need no training. The
# class of a video is known in training, when something happens is not (docs/reference/datasets.md).
#   snakemake --cores 2 --configfile config/ucf-crime.yaml --config root=/data/UCF-Crime
# Of I3D features of ten crops by RTFM, instead of C3D segments: features: {clips: {backend: import, provenance: rtfm-ucf}}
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
