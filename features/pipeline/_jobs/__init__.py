"""The runtime of a job."""
