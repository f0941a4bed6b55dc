"""The config key `learned`: finding an earlier run's models, and loading their recipes."""
