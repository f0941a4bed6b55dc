from features import Scores

scores = Scores(artifact)
scores.frames(digest)   # float32 (frames,)
scores.objects(digest)  # float32 (n, 6)
