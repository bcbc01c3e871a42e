"""The tutorial of retraining, with Knative's events and Argo's jobs."""

from harness.documentation.retraining import follow_tutorial


def test_an_upload_reaches_a_server_only_if_its_model_is_no_worse(user):
    assert "acme/penguin@3  not good enough" in follow_tutorial(user, "acme")
