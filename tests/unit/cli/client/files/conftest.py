from harness.worlds.logged_in import alice, other, server  # noqa: F401
