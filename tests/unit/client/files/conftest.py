from tests.support.logged_in import alice, other, server  # noqa: F401
