"""LBR-SPR: unsupervised localisation-based reconstruction with self-paced refinement (CVPR 2022)."""
