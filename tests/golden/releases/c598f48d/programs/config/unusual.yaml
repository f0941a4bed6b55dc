# yaml-language-server: $schema=schema.json
# The default detector on a one-class benchmark, by default UCSD Ped2. It needs no weights and no GPU.
#   features run --config-file unusual --get-data
# For another benchmark, add for example --config dataset=avenue.
dataset: ucsd
work: work/unusual/{dataset}

features:
  frames: {max_side: 640}  # every frame, since a benchmark's metrics count each
  motion: {backend: dis, noise_gate: true, thumbnails: 120}

models: [unusual]
