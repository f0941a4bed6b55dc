# yaml-language-server: $schema=schema.json
# STG-NF on AIHub, with the poses and label files of the STG-NF fork. Set the frame size if you do not have the videos.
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
