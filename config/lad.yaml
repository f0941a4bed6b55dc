# yaml-language-server: $schema=schema.json
# LAD and AR-Net from raw videos with their authors' I3D: both streams, RGB and flow.
# Datasets (docs/guides/reproduce.md): lad2000 with any `part`; without LAD's lists, those under `only`
#   snakemake --cores 4 --configfile config/lad.yaml --config root=/data/LAD2000-videos
dataset: lad2000
work: work/lad/{dataset}

features:
  # The authors ran TSN's script at this size (wanboyang/anomly_feature.pytorch, issue 9).
  flow: {backend: tvl1, variant: tsn, size: [320, 240], stored_size: working}
  clips:  # a list, since the rows of a grid count as chosen on test labels
    # A bound of 14 pixels at I3D's width of 224 is their 20 at 320. The preset reads only x.
    - {preset: arnet-released, flow: {at: resized, bound: 14}}
    - {preset: arnet-released, stream: rgb, label: rgb}
    - {preset: arnet-released, stream: flow, label: flow, flow: {at: resized, bound: 14}}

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
    features:
      motion: {backend: dis, noise_gate: true, thumbnails: 120}  # for the strongest baselines
    models: &two_folds [{name: lad, folds: 2}, {name: arnet, folds: 2}]
  ucsd: *folds
  shanghaitech:
    models: *two_folds
