"""The use of the store: the bytes of each organisation, and whether an upload fits."""
