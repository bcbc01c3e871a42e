"""The registry's side of a job: its attempts, its requests, and its result."""
