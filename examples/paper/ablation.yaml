# The ablation of docs/guides/paper.md: the script of main.yaml, with a grid in place of its two options.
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
    grid: {rows: [false, true], k: [1, 4]}
