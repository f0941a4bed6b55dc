# Two streams, their fusion, and an ablation of the cubes' size (docs/guides/results.md#ablations). Needs no weights.
#   features run --config-file examples/two_streams/ucsdped2.yaml --config root=/data/ucsdped2
#   features runs --config-file examples/two_streams/ucsdped2.yaml --latex --wide --figures figures > table.tex
dataset: {name: ucsd, part: ped2}
work: work/ucsdped2-two-streams

features:
  flow: {backend: dis, quality: fast}
  boxes: motion
  cubes: {context: 0, grid: {patch: [8, 16]}}

models:
  - {name: "streams.py:Stream", label: appearance, cue: pixels}
  - {name: "streams.py:Stream", label: motion, cue: flow}
  - {name: fusion, of: {appearance: 1, motion: 1}}
