# Written by a command of `features`, and written anew by the next one. To change it, copy it, and name the copy:
#   features run --config-file COPY
# The same by Snakemake alone, on this machine or on a cluster:
#   snakemake --snakefile "$(features workflow)/Snakefile" --cores 4 --configfile work/lobby/config.yaml
#   snakemake --snakefile "$(features workflow)/Snakefile" --profile "$(features workflow)/profiles/slurm" --configfile work/lobby/config.yaml
dataset: {name: folder, as: lobby, normal: /tmp/release-h8y53zwt/normal}
root: /tmp/release-h8y53zwt/lobby
store: [/tmp/release-h8y53zwt/store]
work: /tmp/release-h8y53zwt/work/lobby
weights: [/tmp/release-h8y53zwt/weights]
features:
  frames: {fps: 10, max_side: 640}
  flow: {backend: dis, size: 480}
  boxes: motion
  objects: {look: false}
models: [attributes]
