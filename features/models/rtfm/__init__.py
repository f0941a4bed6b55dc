"""RTFM: weakly supervised anomaly detection by temporal feature magnitude learning (Tian et al., ICCV 2021)."""
