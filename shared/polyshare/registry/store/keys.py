"""Credentials for S3: a static key, or the session of an IAM role, which botocore finds and renews."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from polyshare.errors import Misconfigured, Unavailable

SESSION_SECONDS = 600  # minimum remaining lifetime of a session's key: botocore renews it earlier


@dataclass(frozen=True, slots=True)
class AccessKey:
    access: str
    secret: str = field(repr=False)
    token: str = field(default="", repr=False)  # session token; empty for a static key


class StaticCredentials:
    """One key that never changes."""

    def __init__(self, access: str, secret: str) -> None:
        self._key = AccessKey(access, secret)

    def __call__(self) -> AccessKey:
        return self._key

    def session(self) -> Any:
        """A botocore session with this key, for boto3's clients."""
        import botocore.session

        session = botocore.session.get_session()
        session.set_credentials(self._key.access, self._key.secret)
        return session


class RoleCredentials:
    """The key of this process's role, from botocore's credential chain: IRSA, pod identity, instance role or profile.

    botocore is imported on first use, because that takes as long as the rest of a small function's start.
    """

    def __init__(self, region: str) -> None:
        self._region = region
        self._session: Any = None
        self._lock = threading.Lock()

    def __call__(self) -> AccessKey:
        """Raises Misconfigured if there are no credentials, Unavailable if they can't be renewed now."""
        with _translated():
            found = self.session().get_credentials()
            if found is None:
                raise Misconfigured(
                    "there are no credentials for the object store: set POLYSHARE_S3_ACCESS_KEY_FILE and"
                    " POLYSHARE_S3_SECRET_KEY_FILE, or give this process a role (on EKS, annotate its service account)"
                )
            frozen = found.get_frozen_credentials()
        return AccessKey(frozen.access_key, frozen.secret_key, frozen.token or "")

    def session(self) -> Any:
        """The botocore session with this role, shared by boto3's clients."""
        with self._lock:
            if self._session is None:
                import botocore.session

                self._session = botocore.session.get_session()
                self._session.set_config_variable("region", self._region)  # of STS
                with _translated():
                    self._session.get_credentials()  # the session keeps them
            return self._session


@contextmanager
def _translated() -> Iterator[None]:
    from botocore.exceptions import BotoCoreError, ClientError, ConnectionError, HTTPClientError

    try:
        yield
    except (ConnectionError, HTTPClientError) as error:
        raise Unavailable(
            f"the service that issues credentials for this process's AWS role does not answer: {error}"
        ) from error
    except ClientError as error:
        status = error.response["ResponseMetadata"].get("HTTPStatusCode", 0)
        if status >= 500 or error.response["Error"]["Code"] in ("Throttling", "ThrottlingException"):
            raise Unavailable(f"AWS can't issue credentials for this process's role now: {error}") from error
        raise Misconfigured(
            f"AWS refuses this process its role: {error}. Check that the role exists and that its trust policy names"
            " this service account"
        ) from error
    except (BotoCoreError, OSError) as error:  # such as a missing profile or an unreadable token file
        raise Misconfigured(f"can't get credentials for this process's AWS role: {error}") from error
