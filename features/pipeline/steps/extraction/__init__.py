"""The parts of the step `extract`: a `worker_pool` takes each `video` of a batch, or a long one in `segments`."""
