"""The `things` feature: objects detected once a second, each with a thumbnail and an embedding for text search."""
