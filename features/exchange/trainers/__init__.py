"""Other papers' training code ("trainers"): the layout that each reads, and the script that runs it on an export.

- `clips`, `poses` and `cubes` have a module for each trainer, and a `table` of their layouts. `layouts` joins these.
- `steps` defines what such a module yields. `repairs` has the edits that several need with today's libraries, and
  `expected_files` the checks of a further export.
- `script` collects one repository's steps, `script_text` turns them into Bash, and `script_files` writes that with the
  export. `instructions` is what the export prints.
- `score_order` writes the list by which a script divides the scores among the videos.

`features.programs` runs such a script as a job. docs/development/architecture.md says how to add a trainer.
"""
