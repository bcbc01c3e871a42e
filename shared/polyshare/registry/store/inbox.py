"""The inbox, to which users upload datasets: a bucket of the store, or a bucket in another cloud.

obstore reads other clouds and finds their credentials itself: AZURE_STORAGE_ACCOUNT_NAME with a workload identity or a
key, or GOOGLE_SERVICE_ACCOUNT or Google's application default credentials.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from datetime import timedelta
from pathlib import PurePosixPath
from typing import Any
from urllib.parse import unquote, urlsplit

from polyshare.core.advice.installing import install_extra
from polyshare.errors import Invalid, Misconfigured, NotFound, Unavailable
from polyshare.registry.ports import Bucket, Signed, Store, StoredObject
from polyshare.registry.store.answers import check_size

_SECONDS = 60
_PAGE = 1000
_SCHEMES = ("gs", "az", "abfs", "abfss")


class StoreInbox:
    """The inbox bucket of the object store."""

    def __init__(self, store: Store) -> None:
        self._store = store

    def list(self, prefix: str = "") -> Iterator[StoredObject]:
        return self._store.list(Bucket.INBOX, prefix)

    def find(self, key: str) -> StoredObject | None:
        first = next(self._store.list(Bucket.INBOX, key), None)  # HEAD's time is less exact on some stores
        return first if first is not None and first.key == key else None

    def get(self, key: str, *, limit: int) -> bytes:
        return self._store.get(Bucket.INBOX, key, limit=limit)

    def put(self, key: str, data: bytes) -> None:
        self._store.put(Bucket.INBOX, key, data)

    def delete(self, keys: Iterable[str]) -> None:
        self._store.delete(Bucket.INBOX, keys)

    def sign_get(self, key: str, *, seconds: int, if_match: str | None = None) -> Signed:
        return self._store.sign_get(Bucket.INBOX, key, seconds=seconds, if_match=if_match)


class CloudInbox:
    """A bucket of Google Cloud Storage (`gs://bucket`) or a container of Azure Blob Storage (`az://container`)."""

    def __init__(self, url: str, **options: Any) -> None:
        """`options` are passed to obstore. Raises Misconfigured."""
        if urlsplit(url).scheme not in _SCHEMES or not urlsplit(url).netloc or urlsplit(url).path.strip("/"):
            raise Misconfigured(f"POLYSHARE_INBOX_URL is {url!r}: use gs://BUCKET or az://CONTAINER, without a path")
        try:
            import obstore
            from obstore.exceptions import BaseError
            from obstore.store import from_url
        except ImportError as error:
            raise Misconfigured(f"the inbox {url} needs obstore: {install_extra('inbox')}") from error
        self._url, self._obstore = url, obstore
        client: Any = {"timeout": f"{_SECONDS}s", "connect_timeout": "5s", **options.pop("client_options", {})}
        retry: Any = {"max_retries": 3, "retry_timeout": timedelta(seconds=_SECONDS)}
        try:
            self._store: Any = from_url(url, client_options=client, retry_config=retry, **options)
        except (BaseError, ValueError):
            raise self._misconfigured("can't be opened") from None

    def __repr__(self) -> str:
        return f"CloudInbox({self._url!r})"

    def list(self, prefix: str = "") -> Iterator[StoredObject]:
        """Skips and logs a dataset's folder if it has a key that obstore does not support (`a//b`)."""
        from obstore.exceptions import InvalidPathError

        last, pending = "", list[StoredObject]()  # the last complete folder, and the objects of the next
        try:
            with self._translated(prefix):
                for chunk in self._obstore.list(self._store, prefix.rstrip("/") or None, chunk_size=_PAGE):
                    for item in map(_listed, chunk):
                        if pending and _folder(item.key) != _folder(pending[0].key):
                            yield from self._files(pending)
                            last, pending = _folder(pending[0].key), []
                        pending.append(item)
            yield from self._files(pending)
        except InvalidPathError:
            yield from self._folders(prefix, last)

    def _folders(self, prefix: str, last: str) -> Iterator[StoredObject]:
        """List folder by folder, beginning after `last`, so that an unsupported key only hides its own folder."""
        from obstore.exceptions import InvalidPathError

        try:
            if prefix.count("/") > 1:
                raise InvalidPathError
            with self._translated(prefix):
                found = self._obstore.list_with_delimiter(self._store, prefix.rstrip("/") or None)
        except InvalidPathError:
            logging.getLogger("polyshare").warning("skipped %r in the inbox: a key has an empty path segment", prefix)
            return
        yield from self._files([item for item in map(_listed, found["objects"]) if _folder(item.key) > last])
        for folder in sorted(f"{name}/" for name in found["common_prefixes"]):
            if folder > last:
                yield from self.list(folder)
            elif folder != last and last.startswith(folder):
                yield from self._folders(folder, last)

    def _files(self, items: Sequence[StoredObject]) -> Iterator[StoredObject]:
        """Leave out the empty objects that stand for folders, as those of Spark in Azure do."""
        folders = {str(folder) for item in items for folder in PurePosixPath(item.key).parents}
        for item in items:
            if item.size or not (item.key in folders or self._is_upper_folder(item.key)):
                yield item

    def _is_upper_folder(self, key: str) -> bool:
        """Whether a key is the folder of an organisation or a dataset, and has objects below it.

        This needs a request of its own, because these objects need not follow their folder in a listing.
        """
        if key.count("/") > 1:
            return False
        with self._translated(key):
            return any(self._obstore.list(self._store, key, chunk_size=1))

    def find(self, key: str) -> StoredObject | None:
        from obstore.exceptions import InvalidPathError

        try:
            with self._translated(key):
                found = _listed(self._obstore.head(self._store, key))
            return next(self._files([found]), None)
        except (NotFound, InvalidPathError):
            return None

    def get(self, key: str, *, limit: int) -> bytes:
        data = bytearray()
        with self._translated(key):
            for piece in self._obstore.get(self._store, key).stream(min_chunk_size=1):
                data += piece
                if len(data) > limit:
                    break
        return check_size(bytes(data), limit, key)

    def put(self, key: str, data: bytes) -> None:
        with self._translated(key):
            self._obstore.put(self._store, key, data)

    def delete(self, keys: Iterable[str]) -> None:
        for key in keys:
            with suppress(NotFound), self._translated(key):
                self._obstore.delete(self._store, key)

    def sign_get(self, key: str, *, seconds: int, if_match: str | None = None) -> Signed:
        """Raises Invalid for a key that obstore can't sign for Azure."""
        with self._translated(key):
            url = self._obstore.sign(self._store, "GET", key, timedelta(seconds=seconds))
        path = urlsplit(url).path
        if not self._url.startswith("gs:") and unquote(path) != path:
            raise Invalid(f"{key} can't be read from Azure: use letters, digits and . _ - + in names, no spaces")
        return Signed(url, {"if-match": f'"{if_match}"'} if if_match else {})

    @contextmanager
    def _translated(self, key: str) -> Iterator[None]:
        """Translate errors of obstore. Their text is not kept, because it can contain signed URLs."""
        from obstore.exceptions import BaseError, InvalidPathError, PermissionDeniedError, UnauthenticatedError

        try:
            yield
        except InvalidPathError:
            raise
        except FileNotFoundError as error:
            if "ContainerNotFound" in str(error) or "NoSuchBucket" in str(error):
                raise self._misconfigured("does not exist") from None
            raise NotFound(f"there is no object {key} in the inbox") from None
        except ValueError as error:  # a key with an empty part, or . or ..
            raise NotFound(f"there is no object {key} in the inbox") from error
        except (PermissionDeniedError, UnauthenticatedError):
            raise self._misconfigured("rejects the credentials") from None
        except BaseError as error:
            status = re.search(r"status code: (4\d\d)", str(error))
            if status and status[1] not in ("408", "429"):
                raise self._misconfigured(f"answers {status[1]}") from None
            raise Unavailable(f"the inbox at {self._url} does not answer; polyshare will retry") from None

    def _misconfigured(self, what: str) -> Misconfigured:
        return Misconfigured(
            f"the inbox at {self._url} {what}: check POLYSHARE_INBOX_URL and the AZURE_… or GOOGLE_… credentials"
            " (docs/deploy.md)"
        )


def _listed(found: Any) -> StoredObject:
    key, modified = found["path"], found["last_modified"].timestamp()
    # `find` gets only whole seconds, and a file outside a dataset's folder must have the same time in `list`.
    if key.count("/") < 2:
        modified //= 1
    return StoredObject(key, found["size"], (found["e_tag"] or "").strip('"'), modified)


def _folder(key: str) -> str:
    """The folder `<organisation>/<name>/` of an object."""
    return "/".join(key.split("/")[:2]) + "/"
