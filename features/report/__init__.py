"""Run reports: the HTML page with its charts and previews, and the text summary.

Start with `data`, the plain records that `features.pipeline.steps.report` collects, and `page`, which renders them with
`templates` and report.html. `_model_names` sets the names of models in code type.

- Results: `results` and `columns`; `_results` has their text, LaTeX and figures, and `legacy` their older records.
- The terminal: `summary`, and `_screen` for its short form.
- Events: `event_table` feeds `cards`, `alarm_status` and `event_files`.
- Charts: `charts`, `framecharts`, `camera_timeline`, `day`, `colours`.
- Previews: `previews` reads `footage` and adds `overlays`.
- Drawing on frames: `predictions` gives the `frame_info` for `annotate`; `drawing`, `text`, `view`.
- The Features section: `feature_data`, `feature_graph`, `feature_images`, and `_feature_notices` for its warnings.
- Several runs: `runs`, `runs_page`, `compare`, `matrix`.
"""
