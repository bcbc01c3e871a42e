"""One seeded history: random actions of users, operators and devices, with the invariants checked after each."""

import functools
import logging
import random
import tempfile
import time
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from pathlib import Path
from unittest import mock

import httpx
import msgspec

from harness.worlds.vouched_registry import vouched_registry
from harness.worlds.world import ADMIN, ALICE, CAROL
from polyshare.core.transport.connections import Connections
from polyshare.errors import Conflict, Erased, Forbidden, Invalid, NotFound, TooManyRequests
from polyshare.runner.sandbox import definitions
from tests.seeded.guarantees.devices import MAX_AGE, Device
from tests.seeded.guarantees.registry import (
    ALIAS,
    ALLOWED,
    FILES,
    SECRET_COLUMN,
    RegistryWithFacts,
    Translation,
    evaluate_once,
)

LENGTHS = 5, 10, 15, 30  # steps between the first release and the recovery
_REFUSALS = (Conflict, Erased, Forbidden, Invalid, NotFound, TooManyRequests)
_folder_digest = functools.cache(definitions.folder_digest)  # the environments don't change during a run
_NAME = "acme%2Flate"
_WEIGHTS = {
    "release": 3, "translate": 3, "evaluate": 3, "run_job": 3, "run_jobs": 2, "require": 1, "unrequire": 0.3,
    "move_alias": 3, "remove_alias": 0.5, "revoke": 2, "erase": 1, "prune": 1.5, "partner_evaluates": 1.5,
    "erase_partners_evaluation": 1, "back_up": 1, "restore": 0.7, "wait": 0.7, "poll": 7, "restart": 3,
    "change_network": 2, "change_token": 1, "accept_restore": 0.7,
}  # fmt: skip


@dataclass
class Outcome:
    seed: int
    trace: list[str] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)  # each starts with the number of its guarantee


def play(seed, steps=None):
    outcome = Outcome(seed)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        stack.enter_context(mock.patch.object(logging.getLogger("polyshare"), "disabled", True))
        server, profile = stack.enter_context(vouched_registry(folder / "registry"))
        transport = httpx.MockTransport(server.answer_without_socket)
        stack.enter_context(mock.patch.object(Connections, "_pool", return_value=transport))
        stack.enter_context(mock.patch.object(time, "time", server.clock.now))
        stack.enter_context(mock.patch.object(definitions, "folder_digest", _folder_digest))
        stack.enter_context(mock.patch("harness.fakes.runner.evaluate", evaluate_once))
        stack.enter_context(mock.patch("harness.fakes.runner.perform", return_value=FILES[True]))
        registry = RegistryWithFacts(server, folder / "registry")
        stack.enter_context(mock.patch("harness.fakes.runner.perform", registry.outputs))
        history = History(random.Random(seed), registry, outcome)
        history.set_up(profile, folder, stack)
        for _ in range(steps or history.chance.choice(LENGTHS)):
            history.step(*history.chance.choices(list(_WEIGHTS), list(_WEIGHTS.values())))
        history.recover()
    return outcome


class History:
    """Each action returns a few words for the trace."""

    def __init__(self, chance, registry, outcome):
        self.chance, self.registry, self.world = chance, registry, registry.world
        self._trace, self._problems = outcome.trace, outcome.problems
        self.devices = []
        self._names = {}  # short ones, by id
        self._chains = {}  # of all translations, also those that a restore has lost
        self._recalled = {}  # by cache, the translations that one of its devices has given up after a recall
        self._ever_revoked = set()
        self._behind = set()  # the devices that may have seen what a restore has lost

    @property
    def facts(self):
        return self.registry.facts

    def set_up(self, profile, folder, stack):
        self._sources = [self._named("dataset", self._dataset(b"%d" % at)) for at in range(2)]
        if self.chance.random() < 0.6:
            self.world.imported(FILES[True], name="late", metadata={"framework": "onnx"})
            self.step("require")
        self.step("release")
        lasting = replace(profile, token=self.registry.server.token(exp=int(time.time()) + 10**6))
        for name, cache in (("server 1", folder / "cache"), ("server 2", folder / "cache"), ("watcher", None)):
            options = {"fall_back": self.chance.random() < 0.5, "max_age": self.chance.choice([None, MAX_AGE])}
            self.devices.append(Device(name, lasting, folder / name, cache, waits=name != "server 1", **options))
            stack.callback(self.devices[-1].stop)
            self._poll(self.devices[-1])

    def step(self, action):
        try:
            self._trace.append(f"{action}: {getattr(self, action)() or ''}")
        except _REFUSALS as refusal:
            self._trace.append(f"{action} is refused: {refusal}")
        self.world.deliver()
        self.world.clock.time += 1
        self._check()

    def recover(self):
        """Invariant 4: whatever has happened, the documented steps make all devices use a new version."""
        self._trace.append("recover")
        try:
            if self.facts.holder:
                self.remove_alias()
            self._sources = [self._named("dataset", self._dataset(b"new"))]
            self.release()
        except _REFUSALS as refusal:
            self._expect(False, f"4: there is no way forward: {refusal}")
            return
        self.world.deliver()
        for device in self.devices:
            device.set_network("up")
            device.has_token = True
            if device in self._behind:
                self._accept(device)
            self._poll(device)
            self._expect(device.using == self.registry.served(), f"4: {device.name} is stuck: {device.failures}")

    # --- publishers and admins ---

    def release(self):
        """A new version with a good translation, which is evaluated and gets the alias."""
        source = self.chance.choice(self._sources)
        files = FILES[True] | {"head.bin": b"%200d" % len(self._names)}  # with the same weights, it would be a copy
        model = self.world.imported(files, name="late", metadata={"framework": "onnx"}, trained_on=[source]).id
        self.facts.sources[self._named("version", model)] = source
        translation = self._translate(model, ALICE, is_good=True)
        self.registry.run_jobs()
        if self.facts.is_required:
            self._evaluate(translation)
            self.registry.run_jobs()
        return self._move(model)

    def translate(self):
        caller, is_good = self.chance.choice([ALICE, ADMIN]), self.chance.random() < 0.4
        model = self._recent(self.facts.sources)
        translation = self._translate(model, caller, is_good=is_good)
        return f"{self._names[translation]} of {self._names[model]} by {caller.subject}, {'good' if is_good else 'bad'}"

    def evaluate(self):
        return self._evaluate(self._recent(self.facts.translations))

    def run_job(self):
        self.world.runner.run_next()

    def run_jobs(self):
        self.registry.run_jobs()

    def require(self):
        self.world.govern(
            "require", _NAME, {"alias": ALIAS, "dataset": self.registry.rows, "where": ["f1>=0.9"]}, ADMIN
        )
        self.facts.is_required = True

    def unrequire(self):
        self.world.govern("unrequire", _NAME, {"alias": ALIAS}, ADMIN)
        self.facts.is_required = self.facts.is_guarded = False

    def move_alias(self):
        return self._move(self._recent(self.facts.sources))

    def remove_alias(self):
        served = self.registry.served()
        try:
            self.world.govern("unalias", f"{_NAME}@{ALIAS}", {})
        except _REFUSALS as refusal:
            self._expect(self.facts.holder is None, f"4: the alias can't be removed: {refusal}")
            raise
        self.facts.last_served[self.facts.holder] = served
        self.facts.holder, self.facts.is_guarded = None, False

    def revoke(self):
        asset = self._recent(
            self.chance.choice([self.facts.sources, self.facts.sources, self.facts.translations, self._sources])
        )
        try:
            self.world.govern("revoke", asset, {"reason": "backdoor"}, ADMIN)
        except _REFUSALS as refusal:
            status = self.registry.status(asset)
            is_new = status is not None and status.revoked and not self._chain(asset) & self.facts.revoked
            self._expect(not is_new, f"4: revoke reports an error, but the revocation holds: {refusal}")
            raise
        self.facts.revoked.add(asset)
        self._ever_revoked.add(asset)
        return self._names[asset]

    def erase(self):
        asset = self._recent(self.chance.choice([self.facts.sources, self.facts.translations]))
        self.world.govern("erase", asset, {"confirm": asset}, ADMIN)
        self.facts.erased.add(asset)
        return self._names[asset]

    def prune(self):
        """Something else can happen between the plan and its confirmation."""
        planned = [version.id for version in self.world.govern("prune", _NAME, {"keep": 1}, ADMIN).versions]
        if not planned:
            return "nothing"
        if self.chance.random() < 0.5:
            self.step(self.chance.choice(["evaluate", "move_alias", "translate"]))
        served = self.registry.served()
        waiting = [job for job in (*self.facts.evaluations, *self.facts.translations) if self._is_waiting(job)]
        erased = {
            version.id for version in self.world.govern("prune", _NAME, {"keep": 1, "confirm": planned}, ADMIN).versions
        }
        self.facts.pruned |= erased
        self._expect(self.facts.holder not in erased, "5: prune erased the version of the alias")
        self._expect(self.registry.served() == served, "5: prune changed what the alias serves")
        for job in waiting:
            needed = self._chain(self.facts.evaluations.get(job, job))
            self._expect(not needed & erased, f"5: prune erased what {self._names[job]} is waiting to use")
        return " ".join(self._names.get(version, "the first") for version in erased)

    # --- the partner ---

    def partner_evaluates(self):
        """Each request has a translation of its own, so that no earlier result answers it."""
        opset = 9 + len(self._names) % 17
        body = {"model": self.registry.partner_model, "opset": opset}
        translation = self._named("partner's translation", self.world.post("translate", "/", body, CAROL).id)
        self.registry.run_jobs()
        queued = self.world.post("evaluate", "/", {"model": translation, "dataset": self.registry.private_rows}, CAROL)
        self.registry.run_jobs()
        self.facts.partner_evaluations.add(self._named("partner's evaluation", queued.id))
        self._expect(len(self.facts.partner_evaluations) <= ALLOWED, "6: the partner got more evaluations than allowed")
        for path in (f"/{queued.id}", f"/{self.registry.private_rows}/evaluations"):
            seen = msgspec.json.encode(self.world.get("evaluate", path, CAROL)).decode()
            self._expect(SECRET_COLUMN not in seen, "6: the partner sees the name of a column")

    def erase_partners_evaluation(self):
        if made := sorted(self.facts.partner_evaluations, key=self._names.get):
            evaluation = self.chance.choice(made)
            self.world.govern("erase", evaluation, {"confirm": evaluation}, ADMIN)

    # --- the operator and the devices ---

    def back_up(self):
        self.registry.back_up()

    def restore(self):
        if self.registry.restore():
            self._behind = set(self.devices)

    def wait(self):
        self.world.clock.time += MAX_AGE + 100

    def poll(self):
        return self._poll(self.chance.choice(self.devices))

    def restart(self):
        device = self.chance.choice(self.devices)
        self._asking(device, device.restart)
        if device.network == "hangs":
            device.set_network("hangs")
        return device.name

    def change_network(self):
        device = self.chance.choice(self.devices)
        device.set_network(self.chance.choice(["up", "is down", "hangs"]))
        return f"{device.name}: {device.network}"

    def change_token(self):
        device = self.chance.choice(self.devices)
        device.has_token = not device.has_token
        return f"{device.name}: {'valid' if device.has_token else 'expired'}"

    def accept_restore(self):
        self._accept(self.chance.choice(self.devices))

    # --- invariants ---

    def _check(self):
        if self.facts.is_guarded and (served := self.registry.served()):
            has_met = self.facts.translations[served].is_good and served in self.facts.evaluations.values()
            is_rollback = served == self.facts.last_served.get(self.facts.holder)
            problem = f"1: the alias serves {self._names[served]}, which has not met the requirement"
            self._expect(has_met or is_rollback, problem)
        for device in self.devices:
            device.tick()
            using = device.using
            self._expect(
                using not in self._recalled.get(device.cache, ()), f"2: {device.name} uses a recalled copy again"
            )
            if using and device.max_age:
                is_fresh = time.time() - device.last_contact <= device.max_age
                self._expect(is_fresh, f"3: {device.name} uses a copy whose proof is too old")
            if device.link:
                target = device.link.path.readlink().name if device.link.path.is_symlink() else None
                self._expect(target == using, "3: the link differs from what a server would use")

    def _poll(self, device):
        self._asking(device, device.poll)
        served = self.registry.served()
        can_follow = device.network == "up" and device.has_token and device not in self._behind
        if can_follow and served and not self._chain(served) & self._ever_revoked:
            problem = f"3: {device.name} doesn't use {self._names[served]}, as new ones do: {device.failures}"
            self._expect(device.using == served, problem)
        return f"{device.name} uses {self._names.get(device.using)}"

    def _asking(self, device, action):
        """An action in which a device asks the registry, if it can."""
        before = device.using
        action()
        if device.network != "up":
            return
        device.last_contact = time.time()
        if device in self._behind:
            return
        if before and self._chain(before) & self.facts.revoked and (action == device.poll or device.link):
            self._recalled.setdefault(device.cache, set()).add(before)
        is_recalled = device.using and self._chain(device.using) & self.facts.revoked
        self._expect(not is_recalled, f"2: {device.name} has asked the registry, and uses a recalled copy")

    def _accept(self, device):
        device.accept_restore()
        self._behind.discard(device)

    def _expect(self, holds, problem):
        if not holds and problem not in self._problems:
            self._problems.append(problem)
            self._trace.append(f"BROKEN: {problem}")

    # --- steps of several actions ---

    def _dataset(self, content):
        return self.world.dataset({"a.csv": content}, inline=True).id

    def _translate(self, model, caller, *, is_good):
        body = {"model": model, "opset": 9 + len(self.facts.translations) % 17}
        translation = self.world.post("translate", "/", body, caller).id
        self.facts.translations.setdefault(self._named("translation", translation), Translation(model, is_good))
        self._chains[translation] = self.facts.chain(translation)
        return translation

    def _evaluate(self, translation):
        evaluation = self.world.post("evaluate", "/", {"model": translation, "dataset": self.registry.rows}).id
        self.facts.evaluations[self._named("evaluation", evaluation)] = translation
        return self._names[translation]

    def _move(self, model):
        served = self.registry.served()
        self.world.govern("alias", model, {"alias": ALIAS})
        if self.facts.holder != model:
            self.facts.last_served[self.facts.holder] = served
            self.facts.holder, self.facts.is_guarded = model, self.facts.is_required
        return self._names[model]

    def _is_waiting(self, job):
        status = self.registry.status(job)
        return status is not None and not status.finished

    def _chain(self, asset):
        return self._chains.get(asset, {asset})

    def _recent(self, assets):
        return self.chance.choice(list(assets)[-3:])

    def _named(self, kind, asset):
        self._names.setdefault(asset, f"{kind} {len(self._names)}")
        return asset
