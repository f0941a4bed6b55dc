# yaml-language-server: $schema=schema.json
# The network of LAD2000 on the tree of its code, told which frames of training videos are abnormal; windows in order and
# as published (docs/reference/datasets.md, lad2000). The same tree holds other sets: dataset: {name: lad2000, part: shanghaitech}.
#   snakemake --cores 2 --configfile config/lad2000.yaml --config root=/data/LAD2000
dataset: {name: lad2000, part: LAD2000}
store: store
work: work/lad2000

features:
  clips: {backend: import, provenance: arnet}

models:
  - {name: lad, label: ordered 0, seed: 0}
  - {name: lad, label: ordered 1, seed: 1}
  - {name: lad, label: ordered 2, seed: 2}
  - {name: lad, label: published 0, windows: published, seed: 0}

protocols: [raw]
