"""The embedded object store: its process, keys, notifications and compaction."""
