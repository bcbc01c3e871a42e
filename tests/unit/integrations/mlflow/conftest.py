from tests.support.logged_in import alice, server  # noqa: F401
