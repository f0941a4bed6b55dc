"""The files that the reference code saves after training (yuguangnudt/LBR_SPR @256e04a, train.py).

Despite their suffix `.npy`, they are written by `torch.save`. Each holds a list of rows of blocks.
"""
