"""Sultani et al.: one step and its test, in Python 2.7 and on the CPU. Only its MATLAB code computes an AUC."""

from bench.support.trainers.driver import Driver

DRIVER = Driver(
    name="Sultani et al.",
    auc="",
    crop=0,
    edits={
        "TrainingAnomalyDetector_public.py": {"num_iters = 20000": "num_iters = 1", "% 1000 == 0": "% 1 == 0"},
        "Test_Anomaly_Detector_public.py": {
            "L1L2_20000": "L1L2_1",
            "model.predict_on_batch(inputs)": "0 * model.predict_on_batch(inputs) + inputs[:, :1]",
        },
    },
    python="python2.7",
    extent="training and test, on the CPU and without its evaluation",
)
