# A grid for top_k.py on held-out training videos of ShanghaiTech's weak split (docs/guides/results.md).
#   python examples/segments_from_npz.py shanghaitech-weak ARCHIVES /data/ShanghaiTech-I3D
#   features run --config-file examples/top_k/shanghaitech.yaml --config root=/data/ShanghaiTech-I3D
# For the test result, remove `scored`, and write the best row's options in place of `grid`.
dataset: {name: shanghaitech-weak, scored: validation}
work: work/shanghaitech-top-k

features:
  clips: {backend: import, provenance: arnet-segments}

models:
  - name: "top_k.py:TopK"
    grid: {learning_rate: [1e-4, 1e-3], k: [1, 8]}

protocols: [raw]
