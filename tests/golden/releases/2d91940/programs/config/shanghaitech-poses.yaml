# yaml-language-server: $schema=schema.json
# STG-NF on ShanghaiTech as published: its tree of skeletons and masks, seed 29, and its checkpoint; and with sound windows.
# `shanghaitech` instead of `shanghaitech-hr` judges the six clips without persons too.
#   snakemake --cores 2 --configfile config/shanghaitech-poses.yaml --config root=/data/ShanghaiTech weights=/data/weights
dataset: shanghaitech-hr
store: store
work: work/shanghaitech-poses

features:
  poses: {backend: import, provenance: gepc}
  tracks: import

models:
  - {name: stgnf, label: sound, seed: 29}
  - {name: stgnf, label: published, windows: published, seed: 29}
  - {name: stgnf, label: checkpoint, weights: stgnf/ShanghaiTech_85_9.tar}

protocols: [raw, stgnf-per-video]
