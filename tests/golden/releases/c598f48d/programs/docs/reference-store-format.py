import zarr
group = zarr.open_group(zarr.storage.ZipStore("<key>.flow.zarr.zip", mode="r"), mode="r")
pixels = group["flow"][10:15] * group["flow"].attrs["scale_factor"]

# %%
import h5py
with h5py.File("<key>.flow.h5", locking=False) as file:
    pixels = file["flow"][10:15] * file["flow"].attrs["scale_factor"]
