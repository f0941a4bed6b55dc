"""The tables that some features only add a column to. Without its table, such a feature cannot be read."""

from collections.abc import Iterable
from contextlib import suppress

from features.errors import Damaged, NotStored
from features.store.sharing.remote import RemoteStore
from features.store.store import Store

# Kind -> the kinds whose rows it may refer to. An artifact has one of them among its inputs.
ROW_TABLES = {"tracks": ("poses", "boxes"), "person_labels": ("poses",)}


def needed_tables(store: Store | RemoteStore, artifacts: Iterable[tuple[str, str]]) -> list[tuple[str, str]]:
    """Return (kind, key) of the tables that reading these artifacts needs. Missing and damaged artifacts need none."""
    tables: dict[tuple[str, str], None] = {}
    for kind, key in artifacts:
        if kind in ROW_TABLES:
            with suppress(Damaged, NotStored), store.open(kind, key) as artifact:
                inputs = artifact.meta["inputs"]
                tables |= dict.fromkeys((table, inputs[table]) for table in ROW_TABLES[kind] if table in inputs)
    return list(tables)
