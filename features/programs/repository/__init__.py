"""The model `repository`, which runs a paper's code with the steps that `features.exchange.trainers` has for it."""
