# yaml-language-server: $schema=schema.json
# The same with the boxes that VEC published instead of a detector of our own, clip by clip in npz files, for a part of the
# clips. The folder with vec_boxes_train.npz and vec_boxes_test.npz is one of the `weights` folders.
# With all clips, VEC's own files will do: published: {boxes: FOLDER}, boxes: import (docs/features/boxes.md).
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
