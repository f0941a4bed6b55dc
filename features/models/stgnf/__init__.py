"""STG-NF: pose-based anomaly detection with a spatio-temporal graph normalising flow."""
