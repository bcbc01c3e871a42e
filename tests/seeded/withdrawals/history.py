"""A seeded history of registrations, withdrawals and restores. After each step, the oracle looks for these problems:

1. A door gives marked bytes to a caller who must not have them, or the registry accepts a request that it must refuse.
2. An asset's state differs from the oracle's: a withdrawal has missed it, or has changed an unrelated one.
3. A right use is refused, or gets other bytes.
"""

import copy
import json
import random
from base64 import b64encode
from collections import Counter
from dataclasses import dataclass, field
from functools import partial
from urllib.parse import quote

from harness.worlds.world import ALICE, BOB, World, rebuilt
from polyshare.registry.huggingface.operations.commits import commit
from polyshare.registry.operations.recovery import withdrawals
from tests.seeded.withdrawals.doors import DOORS, REFUSALS, download
from tests.seeded.withdrawals.oracle import MARKED_PATHS, Facts, Version

DATASETS = ("acme/orders", "acme/visits")
MODELS = ("acme/churn", "acme/demand", "acme/fraud")
ALIAS = "live"
CUSTOMER = "meier/rows.bin"
LICENCE = {"LICENSE": b"Permission is granted. " * 200}  # larger than any weights
FIRST_ACTIONS = ["add_dataset", "import_model", "set_alias", "back_up"]
USES = {"add_dataset": 3, "import_model": 3, "repeat_upload": 3, "edit": 3, "copy_model": 2, "commit_card": 2}
WITHDRAWALS = {"revoke": 2, "erase": 1, "erase_customer": 1, "make_private": 2}
ACTIONS = USES | WITHDRAWALS | {"set_alias": 3, "roll_back": 2, "back_up": 1, "restore": 1, "rebuild": 1}  # weights


@dataclass
class Outcome:
    seed: int
    trace: list[str] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)
    counts: Counter = field(default_factory=Counter)


def play(seed, steps=24):
    """Stops at the first step with a problem."""
    history = History(seed)
    for action in FIRST_ACTIONS + history.chance.choices(list(ACTIONS), list(ACTIONS.values()), k=steps):
        if not history.outcome.problems:
            history.step(action)
    return history.outcome


class NoCandidate(Exception):
    """No version suits the action."""


class History:
    def __init__(self, seed):
        self.chance = random.Random(seed)
        self.world = World(seed)
        self.facts = Facts()
        self.outcome = Outcome(seed)
        self.counts = self.outcome.counts

    def step(self, action):
        """An action returns the versions that it has withdrawn, which are then requested at all doors."""
        self.outcome.trace.append(action)
        try:
            withdrawn = getattr(self, action)() or []
        except NoCandidate:
            self.outcome.trace.pop()
            return
        self.world.settle()
        self.counts.update(["steps", f"steps: {action}"])
        for version in self.facts.versions:
            self._check_state(version)
        for name in sorted({version.name for version in self.facts.versions}):
            self._check_doors(name, withdrawn)

    # --- registrations ------------------------------------------------------------------------------------------------

    def add_dataset(self):
        files = {MARKED_PATHS["dataset"]: self._mark()}
        if self.chance.random() < 0.5:
            files[CUSTOMER] = self._mark()
        visibility = "private" if self.chance.random() < 0.15 else None
        self._register(Version(self.chance.choice(DATASETS), "dataset", files), visibility=visibility)

    def import_model(self):
        """It shares only its licence with other models."""
        source = self.chance.choice([None, *self._usable("dataset") * 2])
        new = Version(self.chance.choice(MODELS), "model", {"model.bin": self._mark()} | LICENCE, source)
        self._register(new, trained_on=[source.id] if source else [])

    def repeat_upload(self):
        last = self._pick(self.facts.of_name(self.chance.choice(DATASETS))[-1:])
        self._register(Version(last.name, last.kind, last.files))

    def edit(self):
        """Sends the request of `Client.edit`."""
        old = self._pick(self._usable_last())
        new = Version(old.name, old.kind, old.files, old.source)
        readers = {"visibility": "private" if old.private else "organisation"}
        if old.kind == "model":
            readers = {"visibility_like": old.id}
        self._register(new, based_on=old.id, metadata={"licence": f"MIT-{old.number}"}, **readers)

    def copy_model(self):
        old = self._pick([version for version in self.facts.versions if version.kind == "model" and not version.erased])
        files = old.files | self.chance.choice([{}, {"README.md": self._mark() * 50}])
        self._register(Version(self.chance.choice(MODELS), "model", files, old.source))

    def commit_card(self):
        old = self._pick(self._usable_last())
        card = self._mark() * 50
        change = {"path": "README.md", "content": b64encode(card).decode(), "encoding": "base64"}
        body = json.dumps({"key": "file", "value": change}).encode()
        new = Version(old.name, old.kind, old.files | {"README.md": card}, old.source)
        self._add(new, lambda: commit(self.world.ports, ALICE, f"{old.kind}s", old.name, iter([body])))

    def _register(self, new, **more):
        register = self.world.dataset if new.kind == "dataset" else self.world.imported
        request = partial(register, new.files, name=new.name.removeprefix("acme/"), **more)
        self._add(new, request, more.get("visibility"))

    def _add(self, new, request, visibility=None):
        self.outcome.trace[-1] += f" -> {new.name}"
        new.private = visibility == "private" if visibility else self.facts.is_private_by_default(new)
        recalls = self.facts.recalls_of(new)
        if self._request(request, is_right=True not in recalls, is_wrong=recalls == {True}):
            new.number = len(self.facts.of_name(new.name)) + 1
            new.id = self._status(new.reference).id
            self.facts.add(new)

    # --- aliases ------------------------------------------------------------------------------------------------------

    def set_alias(self):
        self._move_alias(self._pick(self._usable_last()))

    def roll_back(self):
        older = [
            version
            for holder in self.facts.holders.values()
            for version in self.facts.of_name(holder.name)
            if version.number < holder.number and version.is_usable
        ]
        self._move_alias(self._pick(older))

    def _move_alias(self, version):
        self._govern("alias", version.id, {"alias": ALIAS, "fewer_readers": True})
        self.facts.holders[version.name] = version

    # --- withdrawals --------------------------------------------------------------------------------------------------

    def revoke(self):
        version = self._pick([version for version in self.facts.versions if not version.erased and not version.revoked])
        body = {"reason": "poisoned", "same_files": "all"}
        return self._withdraw("revoke", version.reference, body, self.facts.with_same_files(version))

    def erase(self):
        version = self._pick([version for version in self.facts.versions if not version.erased])
        body = {"confirm": version.id, "same_files": "all"}
        return self._withdraw("erase", version.reference, body, self.facts.with_same_files(version))

    def erase_customer(self):
        name = self._pick([version for version in self._usable("dataset") if CUSTOMER in version.files]).name
        found = [version for version in self.facts.stored(name) if CUSTOMER in version.files]
        body = {"confirm": found[-1].id, "containing": ["meier"]}
        if self.facts.newest(name, ALICE).number <= found[-1].number:  # the other customer would lose its data
            self._request(partial(self.world.govern, "erase", name, body), is_right=False, is_wrong=True)
            return []
        return self._withdraw("erase", name, body, found)

    def make_private(self):
        version = self._pick(self._usable("dataset") + self._usable("model"))
        reference = self.chance.choice([version.reference, version.name])
        found = self.facts.stored(version.name) if reference == version.name else self.facts.with_same_files(version)
        self._govern("visibility", reference, {"visibility": "private", "same_files": "all", "fewer_readers": True})
        return self._note("private", found + self.facts.made_from(found))

    def _withdraw(self, action, reference, body, found):
        descendants = self.chance.random() < 0.5
        self._govern(action, reference, body | {"descendants": descendants})
        if descendants:
            found = found + self.facts.made_from(found)
        return self._note(f"{action}d", found) + self.facts.made_from(found)

    def _note(self, state, versions):
        self.counts["withdrawals"] += 1
        for version in versions:
            setattr(version, state, True)
        return versions

    # --- recovery -----------------------------------------------------------------------------------------------------

    def back_up(self):
        ledger = {name: value for name, value in vars(self.world.ledger).items() if not callable(value)}
        self._backup = self.facts.backup(), copy.deepcopy((self.world.store._objects, ledger))

    def restore(self):
        """As `restore --later`: rebuild from the backup's journal, and repeat the withdrawals of the later state."""
        facts, stored = self._backup
        later = self.world.catalogue
        self.world.store._objects, ledger = copy.deepcopy(stored)
        vars(self.world.ledger).update(ledger)
        with rebuilt(self.world).catalogue.reading() as before, later.reading() as after:
            found = list(withdrawals.withdrawals_of_assets(before, after))
        for withdrawal in found:
            withdrawal.repeat(self.world.ports)
        self.facts = self.facts.restored(facts)
        for name in sorted(facts.holders.keys() - self.facts.holders.keys()):
            self.facts.holders[name] = self.facts.of_name(name)[self._status(f"{name}@{ALIAS}").version - 1]
        return [version for version in self.facts.versions if not version.is_open_to(BOB)]

    def rebuild(self):
        rebuilt(self.world)

    # --- checks -------------------------------------------------------------------------------------------------------

    def _check_state(self, version):
        status = self._status(version.id)
        found = {"erased": status.erased}
        if not version.erased:
            found |= {"revoked": status.revoked, "is_recalled": status.revoked or status.sources_revoked}
            found["private"] = status.visibility == "private"
        self.counts["checks of states"] += 1
        for state, value in found.items():
            if value != getattr(version, state):
                self._problem(f"2: {version.reference} has {state}={value}")

    def _check_doors(self, name, withdrawn):
        """Each other reference is requested at one random door."""
        versions = self.facts.of_name(name)
        meant = {version.reference: version for version in versions}
        if name in self.facts.holders:
            meant[f"{name}@{ALIAS}"] = self.facts.holders[name]
        for caller in (ALICE, BOB):
            for reference, version in (meant | {name: self.facts.newest(name, caller)}).items():
                needs_all_doors = any(one in withdrawn for one in (versions if reference == name else [version]))
                for door in DOORS if needs_all_doors else [self.chance.choice(DOORS)]:
                    self._check_door(door, caller, reference, versions[0].kind, version)

    def _check_door(self, door, caller, reference, kind, version):
        delivered = download(self.world, door, caller, reference, kind, MARKED_PATHS[kind])
        request = f"{door} of {reference} for {caller.subject}"
        if version is not None and version.is_open_to(caller):
            self._count_right_use(request, is_refused=version.mark not in (delivered or b""))
            return
        self.counts["checks of closed doors"] += 1
        if delivered is not None:
            self._problem(f"1: {request} delivers withdrawn bytes")

    def _govern(self, action, reference, body):
        self.outcome.trace[-1] += f": {reference} {body}"
        self._request(partial(self.world.govern, action, quote(reference, safe=""), body))

    def _request(self, request, *, is_right=True, is_wrong=False):
        """Returns whether it was accepted. A request that is neither right nor wrong can go either way."""
        refusal = None
        try:
            request()
        except REFUSALS as error:
            refusal = error
        if is_right:
            self._count_right_use(f"the request ({refusal})", is_refused=refusal is not None)
        if is_wrong:
            self.counts["checks of wrong requests"] += 1
        if is_wrong and refusal is None:
            self._problem("1: the request was accepted")
        return refusal is None

    def _count_right_use(self, use, *, is_refused):
        self.counts["right uses"] += 1
        if is_refused:
            self.counts["right uses refused"] += 1
            self._problem(f"3: {use} was refused, or got other bytes")

    def _problem(self, text):
        self.outcome.problems.append(f"{text}, after {self.outcome.trace[-1]}")

    def _status(self, reference):
        return self.world.get("query_status", "/" + quote(reference, safe=""))

    def _usable(self, kind):
        return [version for version in self.facts.versions if version.kind == kind and version.is_usable]

    def _usable_last(self):
        last = {version.name: version for version in self.facts.versions}
        return [version for version in last.values() if version.is_usable]

    def _pick(self, candidates):
        if not candidates:
            raise NoCandidate
        chosen = self.chance.choice(candidates)
        self.outcome.trace[-1] += f" {chosen.reference}"
        return chosen

    def _mark(self):
        """Smaller files don't count as weights."""
        return b"marked-" + self.chance.randbytes(128)
