"""Config values in messages, written so that they can be pasted into a config or after --config."""

import json
import sys
from typing import Any

import yaml


def inline_yaml(value: Any) -> str:
    """Format a value as one line of YAML.

    >>> inline_yaml("dis"), inline_yaml({"size": (64, 96), "label": "1"})
    ('dis', "{size: [64, 96], label: '1'}")
    """
    plain = json.loads(json.dumps(value, default=str, skipkeys=True))  # `features.compute` also takes paths
    text = yaml.safe_dump(plain, default_flow_style=True, sort_keys=False, allow_unicode=True, width=sys.maxsize)
    return text.removesuffix("...\n").strip()
