"""The shipped configs keep the keys of the last release, also after a change of the lock files."""

import json

from tests.releases.samples import RELEASES
from tests.releases.shipped_keys import shipped_keys
from tests.releases.test_version import LAST_RELEASE

# The results whose keys have changed on purpose since, as "CONFIG: RESULT". Each needs a step in the changelog.
CHANGED: set[str] = set()


def test_no_key_has_changed_unnoticed():
    released = json.loads((RELEASES / LAST_RELEASE / "keys.json").read_bytes())
    current = shipped_keys()
    changed = {name for name, key in released.items() if current.get(name) != key}
    assert changed == CHANGED, "stored results would be computed again; declare a new option with omitted_at_default"
