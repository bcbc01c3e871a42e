"""From the registry to the device: verified copies of a version, models that predict, and following an alias."""
