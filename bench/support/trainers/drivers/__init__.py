"""One module per repository. Each defines `DRIVER`, and `bench.trainers` finds it here."""
