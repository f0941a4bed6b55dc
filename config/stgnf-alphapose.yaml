# yaml-language-server: $schema=schema.json
# STG-NF from raw videos with its authors' pose extractor. Install AlphaPose in weights/AlphaPose (docs/features/poses.md).
# Datasets (docs/guides/reproduce.md): shanghaitech, shanghaitech-hr, ubnormal, aihub
#   snakemake --cores 4 --configfile config/stgnf-alphapose.yaml --config root=/data/shanghaitech
dataset: shanghaitech
work: work/stgnf-alphapose/{dataset}

features:
  poses: {backend: alphapose, detector: yolox-x}  # add `python`, the interpreter of its environment
  tracks: import

models:
  - {name: stgnf, label: published, windows: published}

only:
  shanghaitech: &shanghaitech
    models: [{name: stgnf, label: checkpoint, weights: ShanghaiTech_85_9.tar}]
  shanghaitech-hr: *shanghaitech
  ubnormal:
    options: {supervised: true}  # one-class models still train on the normal videos alone
    features: {person_labels: published}
    models:
      - {name: stgnf, label: checkpoint, weights: UBnormal_unsupervised_71_8.tar}
      - {name: stgnf, label: supervised, preset: ubnormal-supervised, windows: published}
      - {name: stgnf, label: supervised-checkpoint, preset: ubnormal-supervised, weights: UBnormal_supervised_79_2.tar}

protocols: [stgnf-per-video, raw]  # the first is the paper's, and is printed
