"""Two registries on fakes, each with its own ledger: an origin with an approved model, and a receiver of it."""

import gzip
import hashlib
import json
from contextlib import contextmanager
from dataclasses import replace

from harness.proofs.verdicts import in_javascript
from harness.worlds.retrained import PARAMETERS
from harness.worlds.scored_models import add_rows, evaluate, translation
from harness.worlds.vouched_registry import vouched_registry
from harness.worlds.world import ADMIN, ALICE, rebuilt
from polyshare.client import Client
from polyshare.verify.ledger.record import read_trust_root

PRODUCTION = "acme/late@production"
DOCUMENT = "polyshare-delivery.json"


class Site:
    def __init__(self, server, profile, trust_file):
        self.server, self.world, self.profile = server, server.world, profile
        self.root = read_trust_root(profile.ledger)
        self.trust_file = trust_file
        trust_file.write_text(json.dumps(profile.ledger))

    def client(self, caller=ADMIN):
        return Client(self.profile_of(caller))

    def profile_of(self, caller):
        organisation = next(iter(caller.organisations))
        return replace(self.profile, token=self.server.token(caller), organisation=organisation)

    def revoke(self, ref, reason="backdoor"):
        self.world.govern("revoke", ref, {"reason": reason, "same_files": "this"}, ADMIN)
        self.world.settle()

    def stored(self):
        """Everything that a refused import must not change."""
        return self.server.rows()["assets"], self.server.blobs()

    def rebuild(self):
        rebuilt(self.world)
        self.world.settle()


class Sites:
    """At the origin, Alice has trained acme/late@1 on `data`, and Ada has approved it by its scores on `rows`."""

    def __init__(self, origin, receiver, folder):
        self.origin, self.receiver, self.folder = origin, receiver, folder
        self.stick = folder / "stick"
        world = origin.world
        self.data = world.dataset(translation(), name="secret-parcels", metadata={"licence": "CC-BY-4.0"})
        self.rows = add_rows(world, name="secret-march")
        self.model = self.train()
        terms = {"alias": "production", "dataset": self.rows.id, "where": ["accuracy>=0.9"], "approval": True}
        world.govern("require", self.model.id, terms, ADMIN)
        self.approve(self.model)
        receiver.client().trust_origin(origin.trust_file, "acme")

    def train(self, caller=ALICE, **more):
        model = self.origin.world.model(self.data.id, caller, name="late", parameters=PARAMETERS, **more)
        self.origin.world.settle()
        return model

    def approve(self, model):
        evaluate(self.origin.world, model, self.rows)
        self.origin.world.govern("alias", model.id, {"alias": "production", "reason": "ticket 7"}, ADMIN)
        self.origin.world.settle()

    def deliver(self, ref=PRODUCTION, name="stick", caller=ADMIN, **options):
        return self.origin.client(caller).deliver(ref, self.folder / name, **options).folder

    def receive(self, folder=None, caller=ADMIN, **options):
        return self.receiver.client(caller).import_delivery(folder or self.stick, **options)


@contextmanager
def two_sites(folder, vouched_by="log"):
    with (
        vouched_registry(folder / "origin", vouched_by) as origin,
        vouched_registry(folder / "receiver", chain_id=2024) as receiver,
    ):
        yield Sites(Site(*origin, folder / "origin.json"), Site(*receiver, folder / "receiver.json"), folder)


def files_in(folder):
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def in_browser(folder, site):
    """The report of the verifier for browsers, on a delivery or a fetched folder."""
    files = files_in(folder)
    is_delivery = DOCUMENT in files
    document = files.pop(DOCUMENT if is_delivery else "polyshare.json").decode()
    packed = files.pop("model/polyshare.files.gz", None)
    hashed = {path: {"size": len(data), "sha256": hashlib.sha256(data).hexdigest()} for path, data in files.items()}
    case = {"trust": site.profile.ledger, "document": document, "files": hashed, "is_delivery": is_delivery}
    return in_javascript([case | {"listing": packed and gzip.decompress(packed).decode()}])[0]
