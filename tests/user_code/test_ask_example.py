"""The vision-language example, with a tiny random network of SmolVLM's architecture that is saved in shards."""

import json
import sys
from pathlib import Path

import numpy as np
import pytest
import torch
from tokenizers import Tokenizer
from tokenizers.models import WordLevel
from tokenizers.pre_tokenizers import Whitespace

import features as api
from examples.zero_shot import write_captions
from features.extract.adapters.huggingface import import_transformers
from features.pipeline.commands import launcher
from tests.support.commands import commands
from tests.support.hub_folders import SMALL
from tests.support.in_process import in_this_process
from tests.support.lab import write_video
from tests.support.model_hub import running_model_hub
from tests.support.paths import PROJECT

pytestmark = pytest.mark.integration

WORDS = ("<pad>", "<unk>", "<image>", "Yes", "yes", "No", "no", "café")
LOGITS = (0, 0, 0, 2, 1, 0.5, 0, 3)


def save_model(folder):
    """Save a network that predicts `LOGITS`, whatever its input."""
    library = import_transformers()
    words = Tokenizer(WordLevel({word: number for number, word in enumerate(WORDS)}, unk_token="<unk>"))
    words.pre_tokenizer = Whitespace()
    tokenizer = library.PreTrainedTokenizerFast(tokenizer_object=words, pad_token="<pad>", unk_token="<unk>")
    images = library.Idefics3ImageProcessorPil(max_image_size={"longest_edge": 32})
    template = "<image> {{ messages[0].content[1].text }}"
    library.Idefics3Processor(images, tokenizer, image_seq_len=1, chat_template=template).save_pretrained(folder)
    text = {**SMALL, "model_type": "llama", "vocab_size": len(tokenizer), "pad_token_id": 0}
    vision = {**SMALL, "image_size": 32, "patch_size": 16}
    config = library.Idefics3Config(text_config=text, vision_config=vision, image_token_id=2, pad_token_id=0)
    network = library.AutoModelForImageTextToText.from_config(config).requires_grad_(False)
    for name, values in network.named_parameters():
        values.fill_("embed_tokens" in name or name.endswith("text_model.norm.weight"))
    network.lm_head.weight[: len(LOGITS), 0] = torch.tensor(LOGITS)
    network.save_pretrained(folder, max_shard_size="20kB")


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    def run_example(name):
        config = PROJECT / "examples/zero_shot" / name
        status, _, errors = commands(capsys)("run", "videos", "--config-file", config, "--get-weights")
        assert status == 0, errors

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HF_HUB_CACHE", str(tmp_path / "cache"))
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    write_video(tmp_path / "videos/test/a.mp4", 96)
    save_model(tmp_path / "model")
    assert Path("model/chat_template.jinja").exists() and not Path("model/model.safetensors").exists()
    with running_model_hub() as hub:
        hub.add("HuggingFaceTB/SmolVLM-256M-Instruct", tmp_path / "model")
        yield run_example


def test_the_score_is_the_probability_of_yes_against_no(run):
    run("ask.yaml")
    with api.open("store").read_named("videos/yes", "scores") as artifact:
        scores = api.Scores(artifact)
        expected = np.exp(LOGITS[3:5]).sum() / np.exp(LOGITS[3:7]).sum()
        np.testing.assert_allclose(scores.frames(scores.sources[0]), expected, atol=1e-4)


def test_captions_are_stored_and_written_as_json(run, monkeypatch):
    run("caption.yaml")
    monkeypatch.setattr(sys, "argv", ["write_captions.py", "work/videos-caption/config.yaml", "captions"])
    write_captions.main()
    caption = " ".join(["café"] * 30)
    assert json.loads(Path("captions/test/a.json").read_bytes()) == {"0": caption, "48": caption}
