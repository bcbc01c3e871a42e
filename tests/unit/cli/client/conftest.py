from harness.servers.scripted_registry import client, registry, store  # noqa: F401
