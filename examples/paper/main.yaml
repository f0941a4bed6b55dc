# A script and a rival on synthetic videos, for the main table of docs/guides/paper.md. Needs no downloads.
dataset: {name: folder, as: squares}
root: videos
report: table
features:
  motion: {backend: dis, size: 64}
models:
  - name: script
    label: Ours
    code: method
    inputs: [motion]
    command: "python train.py --data {data} --out {out} --seed {seed} {--rows}"
    score: "python score.py --data {data} --out {out} --k {k}"
    seeds: [0, 1, 2]
    k: 4
    rows: true
  - {name: unusual, label: Rival}
