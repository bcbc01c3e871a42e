"""One attempt to post an event to a receiver, signed as Standard Webhooks specifies."""

from __future__ import annotations

import asyncio
import re
import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from functools import cache
from typing import TYPE_CHECKING

from standardwebhooks import Webhook

from polyshare.core.events import Event
from polyshare.core.transport.destinations import Destinations
from polyshare.errors import Forbidden

if TYPE_CHECKING:
    import httpx

ATTEMPT_SECONDS = 15.0  # from the lookup to the last header of the answer


@dataclass(frozen=True, slots=True)
class DeliveryAttempt:
    """The outcome of an attempt. `detail` is for users, and quotes neither the URL's path nor the receiver's answer."""

    detail: str
    status: int = 0  # 0 without an answer
    retry_after: float = 0  # seconds

    @property
    def delivered(self) -> bool:
        return 200 <= self.status < 300


async def send(
    destinations: Destinations, url: str, secret: str, event: Event, now: float, *, seconds: float = ATTEMPT_SECONDS
) -> DeliveryAttempt:
    """Post an event. It follows no redirect, uses no proxy, and doesn't read the answer's body."""
    # Late, because functions start faster without httpx.
    import httpx

    target, (headers, body) = httpx.URL(url), event.structured()
    headers |= {
        "host": target.netloc.decode(),
        "user-agent": "polyshare",
        "webhook-id": event.id,
        "webhook-timestamp": str(int(now)),
        "webhook-signature": Webhook(secret).sign(event.id, datetime.fromtimestamp(int(now), UTC), body.decode()),
    }
    try:
        async with asyncio.timeout(seconds):
            return await _post(destinations, target, headers, body, now)
    except Forbidden as error:
        return DeliveryAttempt(error.message)
    except TimeoutError:
        return DeliveryAttempt(f"the receiver did not answer within {seconds:g} seconds")
    except (httpx.ConnectError, httpx.ConnectTimeout) as error:
        is_untrusted = "CERTIFICATE_VERIFY_FAILED" in str(error)
        return DeliveryAttempt(
            f"can't connect to {headers['host']}" + ": its certificate is not trusted" * is_untrusted
        )
    except (httpx.TransportError, ssl.SSLError):
        return DeliveryAttempt("the receiver sent no valid HTTP answer")
    except OSError:
        return DeliveryAttempt(f"can't find the host {target.host}")


async def _post(
    destinations: Destinations, url: httpx.URL, headers: Mapping[str, str], body: bytes, now: float
) -> DeliveryAttempt:
    import httpx

    from polyshare.core.transport.checked import CheckedTransport

    request = httpx.Request("POST", url, headers=headers, content=body)
    async with CheckedTransport(destinations, url.scheme == "https" and _tls()) as transport:  # a client logs the URL
        answer = await transport.handle_async_request(request)
        await answer.aclose()
    detail = f"the receiver answered {answer.status_code}" + ": redirects are not followed" * answer.is_redirect
    return DeliveryAttempt(detail, answer.status_code, _seconds_to_wait(answer.headers.get("retry-after", ""), now))


def _seconds_to_wait(retry_after: str, now: float) -> float:
    """Retry-After is a number of seconds or a date (RFC 9110, section 10.2.3). Other values are ignored."""
    if re.fullmatch("[0-9]{1,9}", retry_after):
        return int(retry_after)
    try:
        date = parsedate_to_datetime(retry_after)
    except (ValueError, OverflowError):
        return 0
    return max(date.replace(tzinfo=date.tzinfo or UTC).timestamp() - now, 0)


@cache
def _tls() -> ssl.SSLContext:
    return ssl.create_default_context()
