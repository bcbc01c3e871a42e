"""Changes after a registration: readers, aliases, attestations, recall; and tokens."""
