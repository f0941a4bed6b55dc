"""Preview clips and images, and what is drawn on them."""
