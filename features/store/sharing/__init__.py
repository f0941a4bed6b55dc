"""Other stores, and copies between them.

- Reading: `linked` finds local ones; `remote`, with `retry` and `hub`, opens those at a URL.
- Copying: `copying`, with `converting`, `renaming` and `other_projects`.
"""
