"""The SDK for asyncio: the methods of Client as coroutines.

client = AsyncClient()
first, second = await asyncio.gather(client.fetch("acme/digits", "a"), client.fetch("acme/letters", "b"))
async for status in client.follow("acme/reader"): print(status.state)
"""

from __future__ import annotations

import asyncio
import functools
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from contextlib import contextmanager
from typing import Any, Concatenate, ParamSpec, TypeVar

from polyshare.client.profile import Profile
from polyshare.client.sdk.client import Client
from polyshare.core import api

_P = ParamSpec("_P")
_T = TypeVar("_T")


@contextmanager
def _interruptible(profile: Profile) -> Iterator[Client]:
    with Client(profile) as client:
        try:
            yield client
        except asyncio.CancelledError:
            client._endpoint.connections.abort()
            raise


def _awaitable(
    method: Callable[Concatenate[Client, _P], _T],
) -> Callable[Concatenate[AsyncClient, _P], Coroutine[Any, Any, _T]]:
    """The same method, run in a thread with connections of its own. Cancelling it interrupts its requests."""

    @functools.wraps(method)
    async def call(self: AsyncClient, /, *arguments: _P.args, **options: _P.kwargs) -> _T:
        with _interruptible(self.profile) as client:
            return await asyncio.to_thread(method, client, *arguments, **options)

    return call


class AsyncClient:
    """Like Client. Files are opened with Client.open, because reading them isn't asynchronous."""

    def __init__(self, profile: Profile | None = None, *, url: str | None = None, token: str = "") -> None:
        self.profile = Client(profile, url=url, token=token).profile

    async def follow(self, ref: str, *, seconds: float | None = None) -> AsyncIterator[api.Status]:
        """Yield each new status until the asset is finished. Raises Unavailable after `seconds`."""
        with _interruptible(self.profile) as client:
            statuses = client.follow(ref, seconds=seconds)
            while (status := await asyncio.to_thread(next, statuses, None)) is not None:
                yield status

    async def records(self, **options: int) -> Iterator[api.Recorded]:
        """The contracts of all assets on the ledger. All pages are read first, so iterating doesn't block."""
        return iter(await _awaitable(lambda client: [*client.records(**options)])(self))

    add_dataset = _awaitable(Client.add_dataset)
    import_model = _awaitable(Client.import_model)
    deliver = _awaitable(Client.deliver)
    import_delivery = _awaitable(Client.import_delivery)
    trust_origin = _awaitable(Client.trust_origin)
    origins = _awaitable(Client.origins)
    add_model = _awaitable(Client.add_model)
    trial = _awaitable(Client.trial)
    edit = _awaitable(Client.edit)
    translate = _awaitable(Client.translate)
    add_scorer = _awaitable(Client.add_scorer)
    evaluate = _awaitable(Client.evaluate)
    evaluation = _awaitable(Client.evaluation)
    evaluations = _awaitable(Client.evaluations)
    leaderboard = _awaitable(Client.leaderboard)
    attest = _awaitable(Client.attest)
    inbox_credentials = _awaitable(Client.inbox_credentials)
    web_link = _awaitable(Client.web_link)
    invitation = _awaitable(Client.invitation)
    issuer = _awaitable(Client.issuer)
    tokens = _awaitable(Client.tokens)
    create_token = _awaitable(Client.create_token)
    revoke_token = _awaitable(Client.revoke_token)
    people = _awaitable(Client.people)
    set_role = _awaitable(Client.set_role)
    status = _awaitable(Client.status)
    queue = _awaitable(Client.queue)
    log = _awaitable(Client.log)
    reader_messages = _awaitable(Client.reader_messages)
    log_piece = _awaitable(Client.log_piece)
    work_files = _awaitable(Client.work_files)
    metrics = _awaitable(Client.metrics)
    document = _awaitable(Client.document)
    translation = _awaitable(Client.translation)
    load = _awaitable(Client.load)
    predict = _awaitable(Client.predict)
    certificate = _awaitable(Client.certificate)
    contract = _awaitable(Client.contract)
    chain = _awaitable(Client.chain)
    list = _awaitable(Client.list)
    lineage = _awaitable(Client.lineage)
    by_content = _awaitable(Client.by_content)
    fetch = _awaitable(Client.fetch)
    files = _awaitable(Client.files)
    diff = _awaitable(Client.diff)
    checked_document = _awaitable(Client.checked_document)
    prove = _awaitable(Client.prove)
    trust_root = _awaitable(Client.trust_root)
    conform = _awaitable(Client.conform)
    conformance = _awaitable(Client.conformance)
    trusted = _awaitable(Client.trusted)
    verify = _awaitable(Client.verify)
    proofs = _awaitable(Client.proofs)
    share = _awaitable(Client.share)
    share_to_evaluate = _awaitable(Client.share_to_evaluate)
    require = _awaitable(Client.require)
    unrequire = _awaitable(Client.unrequire)
    retrain = _awaitable(Client.retrain)
    resume_retraining = _awaitable(Client.resume_retraining)
    unshare = _awaitable(Client.unshare)
    set_visibility = _awaitable(Client.set_visibility)
    grants = _awaitable(Client.grants)
    aliases = _awaitable(Client.aliases)
    set_alias = _awaitable(Client.set_alias)
    remove_alias = _awaitable(Client.remove_alias)
    cancel = _awaitable(Client.cancel)
    impact = _awaitable(Client.impact)
    revoke = _awaitable(Client.revoke)
    prune = _awaitable(Client.prune)
    usage = _awaitable(Client.usage)
    erase = _awaitable(Client.erase)
    audit = _awaitable(Client.audit)
    add_webhook = _awaitable(Client.add_webhook)
    webhooks = _awaitable(Client.webhooks)
    test_webhook = _awaitable(Client.test_webhook)
    remove_webhook = _awaitable(Client.remove_webhook)
