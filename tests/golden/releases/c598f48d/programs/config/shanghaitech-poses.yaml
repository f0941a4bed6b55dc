# yaml-language-server: $schema=schema.json
# STG-NF on ShanghaiTech with the authors' skeletons, masks and seed (29): corrected windowing, reference windowing and
# the pretrained checkpoint. Use `shanghaitech` instead of `shanghaitech-hr` to include the six clips without human anomalies.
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
