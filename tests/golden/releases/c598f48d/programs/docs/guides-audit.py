import numpy as np

from features.forensics.audit import audit

labels = {"a": np.array([0, 0, 1, 1]), "b": np.array([0, 0, 0, 0, 0])}
scores = {"a": np.array([0.1, 0.3, 0.2, 0.9]), "b": np.array([0.0, 0.1, 0.2, 0.1, 0.0])}
result = audit(scores, labels, name="mine")
print(result.passed, result.figure("mine", "auc_abnormal"), result.checks)
