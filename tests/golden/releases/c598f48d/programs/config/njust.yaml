# yaml-language-server: $schema=schema.json
# STG-NF on the NJUST-Anomaly drone videos, with the dataset's precomputed poses. To compute them, use stgnf.yaml.
#   snakemake --cores 2 --configfile config/njust.yaml --config root=/data/NJUST-Anomaly
dataset: njust
store: store
work: work/njust

features:
  poses: {backend: import, format: njust, provenance: njust}
  tracks: import

models:
  - {name: stgnf, label: sound}
  - {name: stgnf, label: published, windows: published}

protocols: [raw, stgnf-per-video]
