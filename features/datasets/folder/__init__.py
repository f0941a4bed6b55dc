"""The parts of the `folder` dataset: its options, files, split, frame labels and notes."""
