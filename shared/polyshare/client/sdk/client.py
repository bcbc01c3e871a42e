"""`Client`, the SDK. Its methods are in `topics`."""

from __future__ import annotations

from polyshare.client.sdk.topics.credentials import Credentials
from polyshare.client.sdk.topics.deliveries import Deliveries
from polyshare.client.sdk.topics.evaluation import Evaluation
from polyshare.client.sdk.topics.governance import Governance
from polyshare.client.sdk.topics.queries import Queries
from polyshare.client.sdk.topics.reading import Reading
from polyshare.client.sdk.topics.registration import Registration
from polyshare.client.sdk.topics.subscriptions import Subscriptions
from polyshare.client.sdk.topics.translation import Translation


class Client(
    Registration, Translation, Queries, Reading, Evaluation, Governance, Deliveries, Credentials, Subscriptions
):
    """A client of one registry. Methods raise polyshare.errors.PolyshareError.

    These arguments mean the same in all methods that don't describe them.

    Args:
        path: A file, a folder, or a URL that fsspec reads, such as `hf://org/name` or `https://…#sha256=HEX`.
        name: `name` or `org/name`. An existing name gets a new version. Default: for `hf://`, the repository's name;
            for a fetched folder of your organisation, its asset's name.
        metadata: Fields with texts, numbers, booleans or None. The next version from a fetched folder keeps the other
            fields of the fetched one.
        unset: The names of fields that the next version must not keep.
        visibility: `private`, `organisation` or `public`. Default: `private` if the previous version, `like` or a
            model's input is private, else `organisation`.
        include: Patterns of hidden or excluded files to register anyway.
        exclude: Patterns of files and folders to leave out. Hidden files are left out too, unless they are data.
        follow_links: Also register the content of symbolic links that leave the folder.
        allow_stale: Register a fetched folder even if that drops the changes of a newer version.
        sign: The file of an Ed25519 SSH key. Its signature shows that the registry changed nothing.
        seconds: The job's time limit. The default limits depend on the inputs and the machine.
        memory: The job's memory limit, in bytes.
        disk: The job's disk limit, in bytes.
        allow_revoked: Accept inputs that are revoked, or made from a revoked asset.
        same_files: `all` or `this`. If other versions of the name have the same files, a withdrawal raises Conflict
            without this choice. With `descendants`, the default is `all`.
        max_age: Raise Undecided unless the proof is at most this many seconds old. An older one may hide a revocation.
        ref: An asset: `org/name`, `org/name@3`, `org/name@alias`, a UUID or a contract address.
            Some methods also accept its document.
        organisation: The organisation that you act for. Needed only if you belong to several.
        cursor: The `cursor` of the previous page.
        progress: An object with `begin(what, total)`, `advance(count)`, `end()` and `note(text)`; counts are bytes.
            Default: a progress bar in notebooks; elsewhere, notes are warnings of the logger `polyshare`.
    """
