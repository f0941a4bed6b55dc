# Two versions of the script of main.yaml, for docs/guides/paper.md: the working copy, and the Git tag v1.
dataset: {name: folder, as: squares}
root: videos
report: table
features:
  motion: {backend: dis, size: 64}
models:
  - &ours
    name: script
    label: Ours
    code: method
    inputs: [motion]
    command: "python train.py --data {data} --out {out} --seed {seed} {--rows}"
    score: "python score.py --data {data} --out {out} --k {k}"
    seeds: [0, 1, 2]
    k: 4
    rows: true
  - {<<: *ours, label: Ours v1, commit: v1}
