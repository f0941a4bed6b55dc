"""The config: its schema, and its resolution into recipes.

Start with `schema`, which loads and validates a config. `resolve` turns that into the recipes of `stages`. `keys`
defines each feature's key, and `corrections` knows which results of earlier releases must not be reused.

- What a config leaves unsaid: `defaults`, `event_labeler`.
- Which runs belong together: `data_digest`, `model_trials`.
- Settings that cannot take effect: `stated_inputs`, `store_variable`.

The packages:

- `files`: reading and writing config files.
- `expansion`: variants, grids, fusions and `only`.
- `trained`: the models of an earlier run.
"""
