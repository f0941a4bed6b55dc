"""Other stores: linked, remote, and copies between them."""
