import pytest


@pytest.fixture
def late(tmp_path, monkeypatch):
    """A registry on fakes with the model `acme/late`, at which the client is logged in."""
    from harness.worlds.served_model import late_registry

    with late_registry(tmp_path) as registry:
        for name, value in registry.environ.items():
            monkeypatch.setenv(name, value)
        yield registry
