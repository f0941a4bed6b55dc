# yaml-language-server: $schema=schema.json
# Like ucsdped2.yaml, but with VEC's precomputed boxes instead of a detector. They are stored per clip, so a subset of the
# clips works. Put vec_boxes_train.npz and vec_boxes_test.npz in one of the `weights` folders.
# With all clips, you can use VEC's original files: published: {boxes: FOLDER}, boxes: import (docs/features/boxes.md).
#   snakemake --cores 2 --configfile config/ucsdped2-vec.yaml --config root=/data/ucsdped2 weights=/data/ucsdped2
dataset: {name: ucsd, part: ped2}
store: store
work: work/ucsdped2-vec

features:
  flow: {preset: lbrspr, backend: dis}
  boxes: {backend: import, files: [vec_boxes_train.npz, vec_boxes_test.npz]}
  cubes: lbrspr

models:
  - name: lbrspr
    mode: test
    epochs: 30

protocols: [raw, lbrspr-per-video, lbrspr-published]
