"""Loading the pickles of an earlier release, whose objects lack the fields that were added since."""

from dataclasses import MISSING, fields
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from pydantic import BaseModel


def restore_dataclass(record: Any, state: dict[str, Any]) -> None:
    """Serve as `__setstate__` of a dataclass. A field with a plain default needs none, since its class has that."""
    vars(record).update(state)
    for each in fields(record):
        if each.name not in state and each.default_factory is not MISSING:
            vars(record)[each.name] = each.default_factory()


def with_model_defaults(model: "type[BaseModel]", state: dict[Any, Any]) -> dict[Any, Any]:
    """Add the defaults of its missing fields to the pickled state of a pydantic model."""
    values = state["__dict__"]
    # In the order of the fields, which is also that of the model's text.
    complete = {
        name: values[name] if name in values else each.get_default(call_default_factory=True)
        for name, each in model.model_fields.items()
    }
    return state | {"__dict__": complete | values}
