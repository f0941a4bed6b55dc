"""The bytes of an artifact: Zarr in a zip file, or HDF5."""
