from harness.worlds.logged_in import alice, server  # noqa: F401
