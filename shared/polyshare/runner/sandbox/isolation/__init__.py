"""The sandboxes themselves: bubblewrap and container engines."""
