"""Video anomaly detection models. Each trains on stored features and scores the frames of videos."""
