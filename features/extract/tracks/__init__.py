"""The `tracks` feature: track IDs that link poses or boxes across frames."""
