import numpy as np

from features.forensics.audit import audit

labels = {"a": np.array([0, 0, 1, 1]), "b": np.array([0, 0, 0, 0, 0])}
found = audit({"a": np.array([0.1, 0.3, 0.2, 0.9]), "b": np.array([0.0, 0.1, 0.2, 0.1, 0.0])}, labels, name="mine")
assert found.passed is False
print(found.figure("mine", "auc_abnormal"), [check.name for check in found.checks if check.state == "fail"])
