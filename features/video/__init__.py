"""Video input: indexing, sandboxed decoding, image folders, live streams and the scan cache."""
