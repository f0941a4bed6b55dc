# Zero-shot fight detection with X-CLIP and prompts.py (docs/benchmarks/accuracy.md).
#   features run /my/videos --config-file examples/zero_shot/fights.yaml --get-weights
dataset: folder

features:
  clips: {backend: transformers, model: microsoft/xclip-base-patch32, fps: 8, tail: half, crops: whole}

models:
  - name: "prompts.py:Prompts"
    weights: hf-hub:microsoft/xclip-base-patch32
    abnormal: people fighting
    normal: people walking or standing calmly
