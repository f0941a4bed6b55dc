# yaml-language-server: $schema=schema.json
# The default detector for hours of high-resolution video, at little more than the cost of decoding it. The decoder
# scales frames straight to the size that motion is computed at. They are too small for person detection or search.
#   features run /my/videos --config-file long-videos
dataset: folder

features:
  frames: {fps: 10, max_side: 228, scaler: swscale}
  motion: {backend: dis, noise_gate: true, thumbnails: 120}

models: [unusual]
