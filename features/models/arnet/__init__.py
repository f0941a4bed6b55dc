"""AR-Net: weakly supervised clip scoring with a dynamic MIL loss and a centre loss (Wan et al., ICME 2020)."""
