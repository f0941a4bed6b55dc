"""The installed plug-ins, from their entry points."""

from functools import cache
from importlib.metadata import entry_points


@cache
def plugin_entries() -> dict[str, dict[str, str]]:
    """Return the entry points of all groups at once, which costs no more than scanning for one."""
    installed = entry_points()
    groups = [group for group in installed.groups if group.startswith("features.")]
    return {group: {point.name: point.value for point in installed.select(group=group)} for group in groups}


def plugin_packages() -> set[str]:
    """Return the top-level packages and modules of all installed plug-ins."""
    paths = (path for group in plugin_entries().values() for path in group.values())
    return {path.partition(":")[0].partition(".")[0] for path in paths} - {"features"}
