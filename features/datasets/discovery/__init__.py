"""Discovery of videos in a folder, with their sidecar files and start times."""
