"""What planning reads from the user's code without running it. Start with `digest`.

- Which code counts: `import_order`, with `expressions`; `effects`; `training_code` for a model.
- Its options and attributes: `declarations`, `option_files`.
"""
