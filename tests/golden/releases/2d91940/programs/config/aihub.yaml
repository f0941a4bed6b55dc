# yaml-language-server: $schema=schema.json
# STG-NF's AIHub fork: its tree of poses and label files. Say the pictures' size where the videos are not there.
#   snakemake --cores 2 --configfile config/aihub.yaml --config root=/data/AIHub 'dataset={name: aihub, size: 1920x1080}'
dataset: aihub
store: store
work: work/aihub

features:
  poses: {backend: import, provenance: stgnf}
  tracks: import

models:
  - {name: stgnf, label: sound}
  - {name: stgnf, label: published, windows: published}

protocols: [raw, stgnf-per-video]
