"""The methods that manage webhooks."""

from __future__ import annotations

from collections.abc import Sequence

from polyshare.client.calls.endpoint import segment
from polyshare.client.sdk.topics.session import Session
from polyshare.core import api


class Subscriptions(Session):
    """A webhook gets a signed CloudEvent when an asset that you can read changes."""

    def add_webhook(
        self,
        url: str,
        on: str | Sequence[str] | None = None,
        *,
        only: str | None = None,
        organisation: str | None = None,
    ) -> api.Webhook:
        """Subscribe to events. The answer contains the secret of the signatures.

        The webhook ends with your access, at its `expires`. The same call again enables, renews and returns the same
        webhook. Raises Forbidden if the registry's operator doesn't permit the destination.

        Args:
            url: The receiver.
            on: Some of `dataset`, `imported`, `trained`, `translated`, `evaluated`, `failed`, `alias`, `retrained` and
                `revoked`. Default: all.
            only: `org` or `org/name`: only these assets, and their translations and evaluations.
        """
        names = on.replace(",", " ").split() if isinstance(on, str) else on
        body = {"url": url, "on": names, "only": only, "organisation": organisation or self.profile.organisation}
        return self._endpoint.call("POST", "webhooks", "/", api.Webhook, body)

    def webhooks(self) -> api.Webhooks:
        """Your webhooks with their failures. Admins get all of their organisations."""
        return self._endpoint.call("GET", "webhooks", "/", api.Webhooks)

    def test_webhook(self, webhook: str) -> api.WebhookTest:
        """Send a test event now. If it arrives, pending events follow. Raises NotFound.

        Args:
            webhook: Its id.
        """
        return self._endpoint.call("POST", "webhooks", f"{segment(webhook)}/test", api.WebhookTest)

    def remove_webhook(self, webhook: str) -> api.Webhooks:
        """Delete a webhook with its pending events, and return the others. Raises NotFound.

        Args:
            webhook: Its id.
        """
        return self._endpoint.call("POST", "webhooks", f"{segment(webhook)}/remove", api.Webhooks)
