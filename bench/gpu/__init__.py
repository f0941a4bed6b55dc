"""The product's speed on a GPU beside its peers. `__main__` has the command, and bench/README.md the method.

settings, inputs, onnx_files  the sizes, and the synthetic videos and untrained networks
groups, worker, turns         which processes there are, what each does, and how they share the GPU
timing, monitor               the clocks, and the driver's view of the GPU
networks, raft, i3d           the networks alone
stages, job, plain_scripts    from video files to the store
limits, first_batch           a cold start, and a card with little memory
training, plain_training      a training step
targets                       the ratios, and their table
"""
