# A caption by SmolVLM for each clip. write_captions.py exports them as JSON (docs/guides/own-code-recipes.md#vision-language-models).
#   features run /my/videos --config-file examples/zero_shot/caption.yaml --get-weights
dataset: folder

features:
  clips:
    backend: "ask.py:caption"
    weights: hf-hub:HuggingFaceTB/SmolVLM-256M-Instruct
    question: Describe what the people are doing in one sentence.
    length: 48
    stateless: true
