"""Which camera an image shows, and whether its view has moved, frozen or been covered."""
