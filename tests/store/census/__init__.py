"""A census of names: every short sequence of commands is played, and every reader is compared with an oracle.

`project` plays the steps, `readers` asks the questions, and `oracle` has the acceptable answers. To see all answers
after one sequence, run `python -m tests.store.census FOLDER device,feature`.
"""
