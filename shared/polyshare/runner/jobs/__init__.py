"""Jobs: ingest, training and translation. They run on verified inputs, without network or credentials."""
