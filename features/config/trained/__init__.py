"""The models of an earlier run, for the config key `learned` and for `features score` and `watch`.

`lookup` finds their manifests, and `loading` restores their recipes. `footage` compares new videos with the training
videos, `programs` covers the external programs in a recipe, `scripts` the user's scripts, and `notices` has the
warnings.
"""
