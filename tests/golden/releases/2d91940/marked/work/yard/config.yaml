# Written by a command of `features`, and written anew by the next one. To change it, copy it, and name the copy:
#   features run --config-file COPY
# The same by Snakemake alone, on this machine or on a cluster:
#   snakemake --snakefile "$(features workflow)/Snakefile" --cores 4 --configfile work/yard/config.yaml
#   snakemake --snakefile "$(features workflow)/Snakefile" --profile "$(features workflow)/profiles/slurm" --configfile work/yard/config.yaml
dataset: {name: folder, as: yard, normal: /tmp/release-lpmoz2px/normal}
root: /tmp/release-lpmoz2px/yard
store: [/tmp/release-lpmoz2px/store]
work: /tmp/release-lpmoz2px/work/yard
weights: [/tmp/release-lpmoz2px/weights]
features:
  frames: {fps: 10, max_side: 640}
  motion: dis
models:
- name: unusual
  normal:
  - camera: a1850eef8af4d5a0e42ccd696177f383fe021910d8d06917aaa73502dceed2b2
    speeds:
    - [0.4, 0.25, 0.55, 0.3, 0.414]
    - [0.6, 0.25, 0.75, 0.3, 0.405]
    - [0.05, 0.3, 0.8, 0.35, 1.041]
    - [0.0, 0.35, 0.9, 0.4, 1.244]
    - [0.0, 0.4, 0.9, 0.45, 1.343]
    - [0.0, 0.45, 0.9, 0.5, 1.422]
    - [0.0, 0.5, 0.9, 0.55, 1.422]
    - [0.0, 0.55, 0.85, 0.6, 1.422]
    - [0.0, 0.6, 0.85, 0.65, 1.377]
    - [0.0, 0.65, 0.85, 0.7, 1.313]
    - [0.0, 0.7, 0.7, 0.75, 0.904]
    - [0.0, 0.75, 0.65, 0.8, 0.607]
    name: run
    until: 2.88
    times: 7.511297388365074
