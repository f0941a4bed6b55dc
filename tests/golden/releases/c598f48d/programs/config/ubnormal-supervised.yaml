# yaml-language-server: $schema=schema.json
# Supervised STG-NF on UBnormal: it also trains on abnormal videos, with person labels from the instance masks.
#   snakemake --cores 2 --configfile config/ubnormal-supervised.yaml --config root=/data/UBnormal weights=/data/weights
dataset: {name: ubnormal, supervised: true}
store: store
work: work/ubnormal-supervised

features:
  poses: {backend: import, provenance: stgnf}
  tracks: import
  person_labels: published

models:
  - {name: stgnf, label: sound, preset: ubnormal-supervised}
  - {name: stgnf, label: published, preset: ubnormal-supervised, windows: published}
  - {name: stgnf, label: checkpoint, preset: ubnormal-supervised, weights: stgnf/UBnormal_supervised_79_2.tar}

protocols: [raw, stgnf-per-video]
