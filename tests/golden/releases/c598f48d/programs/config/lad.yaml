# yaml-language-server: $schema=schema.json
# LAD and AR-Net from raw videos with their authors' I3D: both streams, RGB and flow. TV-L1 is slow, so read the plan first.
# Datasets (docs/guides/reproduce.md): lad2000 with any `part`; without LAD's lists, those under `only`
#   snakemake --cores 4 --configfile config/lad.yaml --config root=/data/LAD2000-videos
dataset: lad2000
work: work/lad/{dataset}

features:
  flow: tvl1
  clips:  # a list, since the rows of a grid count as chosen on test labels
    - arnet-released
    - {preset: arnet-released, stream: rgb, label: rgb}
    - {preset: arnet-released, stream: flow, label: flow}

only:
  lad2000: &split
    models: [lad, arnet]
  folder: *split
  shanghaitech-weak:
    options: {supervised: true}  # frame labels for LAD; AR-Net still gets video labels alone
    models: [lad, arnet]
  ucf_crime:
    models: [{name: lad, unknown: abnormal}, arnet]
  avenue: &folds  # only the test videos have anomalies
    models: [{name: lad, folds: 2}, {name: arnet, folds: 2}]
  ucsd: *folds
  shanghaitech: *folds
