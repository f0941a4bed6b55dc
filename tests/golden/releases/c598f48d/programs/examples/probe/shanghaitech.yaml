# The linear probe of probe.py on ShanghaiTech's weak split (docs/benchmarks/accuracy.md).
#   python examples/segments_from_npz.py shanghaitech-weak ARCHIVES /data/ShanghaiTech-I3D
#   features run --config-file examples/probe/shanghaitech.yaml --config root=/data/ShanghaiTech-I3D
dataset: shanghaitech-weak
work: work/shanghaitech-probe

features:
  clips: {backend: import, provenance: arnet-segments}

models: ["probe.py:Probe"]

protocols: [raw]
