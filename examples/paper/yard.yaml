# The models of versions.yaml on another dataset, for docs/guides/paper.md.
dataset: {name: folder, as: yard}
root: yard
report: table
learned: versions.yaml
