"""LaGoVAD: its test, with an untrained network and a random text encoder."""

import shutil

import torch

from bench.support.trainers.driver import Driver
from bench.support.trainers.random_clip import WIDTH, clip_scenes


def plant(args, kwargs, output):
    return output | {"cls_bin_logits": kwargs["batch"]["v_feat"][..., 0]}


def create_text_encoder(name):
    """Return a random CLIP text encoder, with the attributes that it has in Transformers 4."""
    from transformers import CLIPTextConfig, CLIPTextModel

    model = CLIPTextModel(CLIPTextConfig(hidden_size=WIDTH, intermediate_size=8, num_hidden_layers=1))
    vars(model).setdefault("text_model", model._modules.get("text_model", model))
    model.text_model._use_flash_attention_2 = False
    return model


def tokenise(texts, **options):
    """Return the tokens for the start, one word and the end of each text."""
    from transformers import BatchEncoding

    tokens = torch.tensor([[49406, len(text), 49407] for text in texts])
    return BatchEncoding({"input_ids": tokens, "attention_mask": torch.ones_like(tokens)})


def shim():
    import transformers.pytorch_utils

    transformers.pytorch_utils.find_pruneable_heads_and_indices = None
    transformers.CLIPTextModel.from_pretrained = create_text_encoder
    transformers.AutoTokenizer.from_pretrained = lambda name: tokenise
    shutil.copy("src/configs/default.yaml", "../best.yaml")
    torch.save({"state_dict": {}}, "../best.ckpt")


DRIVER = Driver(
    name="LaGoVAD",
    crop=0,
    auc=r"AUC: ([\d.]+)",
    network="LaGoVADLightModel",
    plant=plant,
    shim=shim,
    scenes=clip_scenes(length=8, stride=8),
    extent="test only",
    cause="it rounds the labels to whole clips, and we compare frames: the audit all, and the table the sampled ones",
)
