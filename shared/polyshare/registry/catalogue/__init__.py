"""The catalogue: the relational state of the registry, on SQLite or PostgreSQL."""
