# yaml-language-server: $schema=schema.json
# The LAD2000 model, trained with frame labels, with ordered and reference windowing (docs/reference/datasets.md#lad2000).
# The same directory tree holds other datasets, e.g. dataset: {name: lad2000, part: shanghaitech}.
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
