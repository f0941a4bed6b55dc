# yaml-language-server: $schema=schema.json
# The default detector on a benchmark's precomputed poses, by default HR-ShanghaiTech. It needs no weights and no GPU.
#   features run --config-file unusual-poses --config root=/data/HR-ShanghaiTech
# For HR-Avenue, add dataset.part=avenue; for PoseLift, dataset=poselift; for NJUST-Anomaly, dataset=njust.
dataset: trajectories
work: work/unusual-poses/{dataset}

features:
  tracks: import

models: [unusual]

only:
  trajectories:
    default_features:
      poses: import
  poselift:
    default_features:
      poses: {backend: import, provenance: poselift}
  njust:
    default_features:
      poses: {backend: import, format: njust, provenance: njust}
