"""The parts of `bench.feeding`: its inputs, the mock networks, the plain scripts and the meter."""
