"""The phrases by which a run recognises a dataset's notes. Whoever writes or reads such a note takes them from here."""

# The dataset is not the whole benchmark. This decides a caveat, and thereby the evaluation's key. Plug-ins may have
# written these words in their own notes.
NOT_COMPARABLE = "not comparable with published"
# Ends a note on missing videos, which a table's caveat replaces on the screen.
INCOMPLETE_BENCHMARK = f"; results are {NOT_COMPARABLE} ones"
# Ends a note on other videos or labels than the published ones.
DIFFERENT_BENCHMARK = f", so results are {NOT_COMPARABLE} ones"

# Validation videos are not evaluated. A run drops such a note if a model's `fit` gets them.
HAS_TEST_SPLIT = "there is a test split"
HOLDOUT_IS_UNUSED = "abnormal, are not used"  # after the number of abnormal videos
