"""The users of the registry in a history, with a record of the answers they received."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import sqlalchemy as sa

from harness.access.rule import Facts
from harness.worlds.world import ADMIN, ALICE, BOB, CAROL, IMAGE, Files
from polyshare.core.api import Registered, Uploading
from polyshare.core.domain.assets import Caller
from polyshare.core.domain.hashing import digest_bytes
from polyshare.core.events import INBOX_CHANGED, Event
from polyshare.errors import Conflict, PolyshareError, Unavailable
from polyshare.registry.catalogue.tables import assets, files
from polyshare.registry.ports import Bucket, Signed
from tests.seeded.simulation.cluster import Cluster, NoAnswer

CONTENTS = tuple(b"%d,%d\n" % (n, n * n) for n in range(6))  # few, so that assets share bytes
NAMES = ("digits", "iris", None)
OTHERS = ("other", "third")


@dataclass
class KnownAsset:
    """A client's knowledge of its own asset, including changes that may have been made since."""

    id: str
    kind: str
    owner: Caller
    organisation: str
    address: str
    name: str | None
    version: int | None
    contents: Mapping[str, bytes]
    visibility: set[str]  # the possible values: several while a change is unanswered
    grants: dict[str, set[bool]] = field(default_factory=dict)  # organisation → whether the asset is shared with it
    revoked: str | None = None  # the acknowledged reason
    attested: int = 0  # acknowledged attestations
    revoking: bool = False  # requested, maybe done
    erased: bool = False
    erasing: bool = False
    governed: bool = False  # whether a change was ever requested
    unanswered: bool = False  # whether a change got no answer, so that only the journal may have it

    def may_read(self, caller: Caller) -> set[bool]:
        """Whether a caller may read the asset; both values if that is uncertain."""
        shared = {True} if any(self.grants.get(o) == {True} for o in caller.organisations) else {False}
        shared |= {True for o in caller.organisations if True in self.grants.get(o, ())}
        return {
            Facts(self.owner.subject, self.organisation, visibility, set(caller.organisations) if one else set()).reads(
                caller
            )
            for visibility in self.visibility
            for one in shared
        }


@dataclass
class Drop:
    """A dataset put in the inbox."""

    prefix: str
    contents: Mapping[str, bytes]
    is_good: bool
    was_changed: bool


class ClientRecords:
    """All acknowledgements of a history, and all violations that clients observed."""

    def __init__(self) -> None:
        self.assets: dict[str, KnownAsset] = {}
        self.keys: dict[tuple[str, str], dict[int, str]] = {}  # (subject, key) → epoch → asset
        self.key_epochs: dict[
            str, tuple[int, int | None]
        ] = {}  # key → epochs of the first request and the acknowledgement
        self.drops: list[Drop] = []
        self.wrongs: list[str] = []


class Client:
    """A client with random intentions that retries unanswered requests."""

    def __init__(self, cluster: Cluster, client_records: ClientRecords, caller: Caller, number: int) -> None:
        self._cluster, self._client_records, self._caller, self._number = cluster, client_records, caller, number
        self._random = cluster.random
        self._keys = 0
        self._organisation = next(iter(caller.organisations))

    def run(self) -> None:
        intentions: tuple[Callable[[], None], ...] = (
            self._register_dataset,
            self._register_dataset,
            self._register_model,
            self._register_model,
            self._import_model,
            self._translate,
            self._share,
            self._set_visibility,
            self._revoke,
            self._attest,
            self._erase,
            self._move_alias,
        )
        self._register_dataset()
        for _ in range(self._random.randint(1, 4)):
            self._cluster.scheduler.sleep(self._random.choice((0.0, 0.5, 5.0)))
            wanted = [i for i in intentions if i.__name__ in self._cluster.wanted] or intentions
            self._random.choice(wanted)()

    # --- registering ----------------------------------------------------------------------------------------------

    def _register_dataset(self) -> None:
        contents = self._contents("train/a.csv", "test/b.csv")
        self._register("register_dataset", "/", {}, contents)

    def _import_model(self) -> None:
        linked = [d.id for d in self._mine("dataset")[:1]]
        metadata = {"framework": "sklearn"} if self._random.random() < 0.7 else {}
        self._register(
            "register_model", "/imported", {"trained_on": linked, "metadata": metadata}, self._contents("model.bin")
        )

    def _register_model(self) -> None:
        datasets = self._mine("dataset")
        if not datasets:
            return
        body: dict[str, Any] = {
            "dataset": self._random.choice(datasets).id,
            "image": IMAGE,
            "parameters": {"rate": self._random.randint(1, 3), "framework": "sklearn"},
            "allow_revoked": self._random.random() < 0.5,
            "translate": self._random.random() < 0.7,
        }
        if self._random.random() < 0.2:
            body["parameters"]["fail"] = "it did not converge"
        source = {"train.py": b"print()"} if self._random.random() < 0.3 else {}
        self._register("register_model", "/", body, source, listed="source")

    def _translate(self) -> None:
        models = [m for m in self._client_records.assets.values() if m.kind in ("model", "imported_model")]
        models = [m for m in models if self._organisation in (m.organisation, *m.grants)]
        if not models:
            return
        model = self._random.choice(models)
        try:
            answer = self._cluster.ask("translate", "/", self._caller, {"model": model.id})
        except (NoAnswer, PolyshareError):
            return
        self._note(answer, {}, model.visibility)

    def _register(
        self, name: str, path: str, more: Mapping[str, Any], contents: Mapping[str, bytes], *, listed: str = "files"
    ) -> None:
        self._keys += 1
        key = f"key-{self._number}-{self._keys}" if self._random.random() < 0.85 else None
        given = Files(contents)
        visibility = self._random.choice(("private", "private", "organisation", "public"))
        body = {
            "name": self._random.choice(NAMES),
            "visibility": visibility,
            listed: given.listed(inline=self._random.random() < 0.4),
            **more,
            "metadata": {**more.get("metadata", {}), **({"request": key} if key else {})},
        }
        if key:
            self._client_records.key_epochs[key] = self._cluster.database.epoch, None
        answer = self._until_registered(name, path, body, given, key)
        if answer is None:
            return
        self._note(answer, contents, {visibility}, key)
        if key and self._random.random() < 0.2:  # a client that lost the answer and repeats the request
            again = self._until_registered(name, path, body, given, key)
            if again is not None:
                self._note(again, contents, {visibility}, key)

    def _until_registered(
        self, name: str, path: str, body: Mapping[str, Any], given: Files, key: str | None
    ) -> Registered | None:
        scheduler = self._cluster.scheduler
        for _ in range(8):
            try:
                answer = self._cluster.ask(name, path, self._caller, body, key=key)
                self._check_missing(answer.id, answer.missing if isinstance(answer, Uploading) else [], given)
                if isinstance(answer, Uploading):
                    self._upload(name, answer, given)
                    if self._random.random() < 0.05:
                        return None  # the client gives up, and its upload expires
                    answer = self._cluster.ask(name, f"/{answer.id}/confirm", self._caller, {})
                return answer  # type: ignore[no-any-return]
            except (NoAnswer, Unavailable):
                if key is None:
                    return None
            except Conflict as error:
                if "uploaded" not in error.message:
                    return None
            except PolyshareError:
                return None
            scheduler.sleep(self._random.choice((0.5, 3.0, 15.0)))
        return None

    def _upload(self, name: str, answer: Uploading, given: Files) -> None:
        for path in answer.missing:
            data = given.contents[path]
            key_epochs = {"path": path, "part": 1, "sha256": hashlib.sha256(data).hexdigest()}
            signed = self._cluster.ask(name, f"/{answer.id}/urls", self._caller, {"parts": [key_epochs]}).urls[0]
            if signed is not None:
                self._cluster.scheduler.pause()
                self._cluster.store.request("PUT", Signed(signed.url, signed.headers), data)

    def _check_missing(self, asset: str, missing: Sequence[str], given: Files) -> None:
        """A file that need not be uploaded must be readable by the caller or already uploaded here."""
        epoch = self._cluster.database.epoch
        for path, data in given.contents.items():
            if path in missing:
                continue
            digest = digest_bytes(data)
            key = f"{self._organisation}/{asset}/"
            if list(self._cluster.store.list(Bucket.BLOBS, key)):
                continue
            with self._cluster.database.held(), self._cluster.database.catalogue.reading() as connection:
                holders = connection.execute(
                    sa.select(assets)
                    .join(files, files.c.asset == assets.c.id)
                    .where(files.c.digest == str(digest), assets.c.organisation == self._organisation)
                    .where(assets.c.id != asset)
                ).all()
            # A recent change of permissions may have made it readable until a moment ago.
            holding = [known for known in self._client_records.assets.values() if data in known.contents.values()]
            if epoch != self._cluster.database.epoch or any(known.governed for known in holding):
                continue
            if not any(self._may_read(row) for row in holders):
                self._client_records.wrongs.append(f"{self._caller.subject} learns that {path} is stored")

    def _may_read(self, row: sa.Row[Any]) -> bool:
        known = self._client_records.assets.get(row.id)
        if row.owner == self._caller.subject or row.visibility != "private":
            return True
        return known is not None and True in known.may_read(self._caller)

    def _note(self, answer: Any, contents: Mapping[str, bytes], visibility: set[str], key: str | None = None) -> None:
        if not isinstance(answer, Registered):
            return
        epoch = self._cluster.database.epoch
        self._cluster.trace(f"{self._caller.subject} received {answer.kind} {answer.id} {answer.name}@{answer.version}")
        if key:
            before = self._client_records.keys.setdefault((self._caller.subject, key), {})
            if before.setdefault(epoch, answer.id) != answer.id:
                self._client_records.wrongs.append(f"one key, two assets: {before[epoch]} and {answer.id}")
            first, _ = self._client_records.key_epochs[key]
            self._client_records.key_epochs[key] = first, epoch
        known = self._client_records.assets.get(answer.id)
        if known is None:
            owner = self._caller if answer.kind != "translation" else Caller("?", {})
            self._client_records.assets[answer.id] = KnownAsset(
                answer.id,
                answer.kind,
                owner,
                answer.organisation,
                answer.address,
                answer.name,
                answer.version,
                dict(contents),
                set(visibility),
            )
        elif (known.address, known.name, known.version) != (answer.address, answer.name, answer.version):
            self._client_records.wrongs.append(f"{answer.id} was answered otherwise before")

    # --- governing ------------------------------------------------------------------------------------------------

    def _share(self) -> None:
        for asset in self._some_of_mine():
            other = self._random.choice(OTHERS)
            states = asset.grants.setdefault(other, {False})
            if self._random.random() < 0.6:
                states.add(True)
                if self._govern(asset, "share", {"organisation": other}):
                    asset.grants[other] = {True}
            else:
                states.add(False)
                if self._govern(asset, "unshare", {"organisation": other}):
                    asset.grants[other] = {False}

    def _set_visibility(self) -> None:
        for asset in self._some_of_mine():
            for _ in range(4):
                wanted = self._random.choice(("private", "private", "organisation", "public"))
                asset.visibility.add(wanted)
                if self._govern(asset, "visibility", {"visibility": wanted, "same_files": "this"}):
                    asset.visibility = {wanted}

    def _revoke(self) -> None:
        for asset in self._some_of_mine():
            reason = self._random.choice(("mislabelled", "withdrawn"))
            asset.revoking = True
            if self._govern(asset, "revoke", {"reason": reason, "same_files": "this"}):
                asset.revoked = reason

    def _attest(self) -> None:
        for asset in self._some_of_mine():
            machine = {"number": str(asset.attested)}
            if self._govern(asset, "attest", {"outcome": "MATCH", "machine": machine}):
                asset.attested += 1

    def _move_alias(self) -> None:
        for _ in range(3):
            for asset in self._some_of_mine():
                self._govern(asset, "alias", {"alias": "production"})

    def _erase(self) -> None:
        for asset in self._some_of_mine():
            asset.erasing = True
            if self._govern(asset, "erase", {"confirm": asset.id, "same_files": "this"}):
                asset.erased = True

    def _govern(self, asset: KnownAsset, what: str, body: Mapping[str, Any]) -> bool:
        asset.governed = True
        for _ in range(3):
            try:
                self._cluster.ask("govern", f"/{asset.id}/{what}", self._caller, body, once=True)
            except (NoAnswer, Unavailable):
                asset.unanswered = True
                if self._random.random() < 0.5:
                    return False
                self._cluster.scheduler.sleep(self._random.choice((0.5, 5.0)))
                continue
            except PolyshareError:
                return False
            self._cluster.trace(f"{self._caller.subject} received {what} {body} of {asset.id}")
            return True
        return False

    def _mine(self, kind: str) -> list[KnownAsset]:
        return [
            a
            for a in self._client_records.assets.values()
            if a.owner.subject == self._caller.subject and a.kind == kind
        ]

    def _some_of_mine(self) -> list[KnownAsset]:
        mine = [a for a in self._client_records.assets.values() if a.owner.subject == self._caller.subject]
        return [self._random.choice(mine)] if mine else []

    def _contents(self, *paths: str) -> dict[str, bytes]:
        chosen = paths[: self._random.randint(1, len(paths))]
        return {path: self._random.choice(CONTENTS) for path in chosen}


class Dropper:
    """Puts datasets in the inbox with a plain S3 client; notifications are sent at random."""

    def __init__(self, cluster: Cluster, client_records: ClientRecords) -> None:
        self._cluster, self._client_records = cluster, client_records

    def run(self) -> None:
        random, cluster = self._cluster.random, self._cluster
        for number in range(random.randint(0, 2)):
            cluster.scheduler.sleep(random.choice((0.0, 3.0, 20.0)))
            prefix = f"acme/drop-{number}/"
            contents = {path: random.choice(CONTENTS) for path in ("train/x.csv", "notes.txt")}
            drop = Drop(prefix, contents, random.random() < 0.85, random.random() < 0.2)
            for path, data in contents.items():
                cluster.store.put(Bucket.INBOX, prefix + path, data)
                cluster.scheduler.pause()
            cluster.scheduler.sleep(1.0)
            cluster.store.put(Bucket.INBOX, f"{prefix}dataset.json", b"{}" if drop.is_good else b'{"colour": 1}')
            self._client_records.drops.append(drop)
            for _ in range(random.choice((0, 1, 1, 3))):
                event = Event(INBOX_CHANGED, f"drop-{number}", data={"key": f"/buckets/inbox/{prefix}dataset.json"})
                cluster.hint(event)
            if drop.was_changed:
                cluster.scheduler.sleep(random.random() * 3)
                cluster.store.put(Bucket.INBOX, f"{prefix}notes.txt", b"other notes")


def actors(cluster: Cluster, client_records: ClientRecords) -> list[Callable[[], None]]:
    """The actors of a history."""
    callers = (ALICE, BOB, CAROL, ADMIN)[: cluster.random.choice((1, 1, 2, 2, 3, 4))]
    clients = [Client(cluster, client_records, caller, number).run for number, caller in enumerate(callers)]
    return [*clients, Dropper(cluster, client_records).run]
