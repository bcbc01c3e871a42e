from tests.support.worlds.logged_in import alice, other, server  # noqa: F401
