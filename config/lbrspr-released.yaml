# yaml-language-server: $schema=schema.json
# LBR-SPR's released model on Ped2. It shares the features of lbrspr.yaml, whose results stay beside its own.
#   snakemake --cores 4 --configfile config/lbrspr-released.yaml --config root=/data/UCSD_Anomaly_Dataset.v1p2
dataset: ucsd
work: work/lbrspr-released/{dataset}

features:
  flow: lbrspr
  boxes: lbrspr
  cubes: lbrspr
  motion: {backend: dis, noise_gate: true, thumbnails: 120}  # for the strongest baselines

models:
  - {name: lbrspr, label: released, weights: UCSDped2_model.npy}

protocols: [lbrspr-published]
