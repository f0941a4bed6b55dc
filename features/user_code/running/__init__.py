"""Running the user's code apart from the program that calls it. Start with `loader`.

The code gets its own `process` state, `modes` and `output`, and `opened_files` records what it reads.
`function_objects` covers functions that are passed as objects, as from a notebook.
"""
