"""An ingest copies a dataset from the inbox to the registry's own bucket."""
