import pytest

from polyshare.errors import Misconfigured
from polyshare.registry.settings import Settings

REQUIRED = {
    f"POLYSHARE_{name}": "x" for name in ("DATABASE", "FUNCTIONS_URL", "EVENT_TOKEN_FILE", "JWT_ISSUER", "JWKS_FILE")
}


@pytest.mark.parametrize(
    ("url", "endpoint", "inbox"),
    [
        ("az://acme/models", "https://acme.blob.core.windows.net", "models-inbox"),
        ("az://acme/models/?endpoint=http://127.0.0.1:10000/acme/", "http://127.0.0.1:10000/acme", "models-inbox"),
        ("gs://acme-models", "https://storage.googleapis.com", "acme-models-inbox"),
        ("gs://models?endpoint=http%3A%2F%2F127.0.0.1%3A4443", "http://127.0.0.1:4443", "models-inbox"),
    ],
)
def test_one_url_selects_the_service_and_the_buckets(url, endpoint, inbox):
    settings = Settings.read({**REQUIRED, "POLYSHARE_STORE_URL": url})
    assert (settings.public_store_endpoint, settings.bucket_name("inbox")) == (endpoint, inbox)


@pytest.mark.parametrize(
    "url",
    ["az://acme", "az://Acme/models", "gs://models/folder", "s3://models", "az://acme/models?sig=SECRET", "gs://"],
)
def test_another_form_is_refused_without_repeating_it(url):
    with pytest.raises(Misconfigured, match="az://ACCOUNT/NAME or gs://NAME") as refusal:
        Settings.read({**REQUIRED, "POLYSHARE_STORE_URL": url})
    assert "SECRET" not in refusal.value.message


def test_two_stores_are_refused():
    with pytest.raises(Misconfigured, match="set only one"):
        Settings.read({**REQUIRED, "POLYSHARE_STORE_URL": "gs://models", "POLYSHARE_S3_ENDPOINT": "http://store"})
