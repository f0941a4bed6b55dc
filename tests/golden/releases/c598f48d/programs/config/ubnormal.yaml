# yaml-language-server: $schema=schema.json
# One-class STG-NF on UBnormal: trained on normal videos, and the pretrained checkpoint.
#   snakemake --cores 2 --configfile config/ubnormal.yaml --config root=/data/UBnormal weights=/data/weights
dataset: ubnormal
store: store
work: work/ubnormal

features:
  poses: {backend: import, provenance: stgnf}
  tracks: import

models:
  - {name: stgnf, label: sound}
  - {name: stgnf, label: published, windows: published}
  - {name: stgnf, label: checkpoint, weights: stgnf/UBnormal_unsupervised_71_8.tar}

protocols: [raw, stgnf-per-video]
