# Fight detection by asking SmolVLM about each clip (docs/guides/own-code-recipes.md#vision-language-models).
#   features run /my/videos --config-file examples/zero_shot/ask.yaml --get-weights
dataset: folder

features:
  clips:
    backend: "ask.py:ask"
    weights: hf-hub:HuggingFaceTB/SmolVLM-256M-Instruct
    question: Are people fighting in this image? Answer yes or no.
    length: 24
    stateless: true

models: ["ask.py:Yes"]
