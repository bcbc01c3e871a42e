"""One seeded history of a retraining rule: people act between single events and jobs, and the oracle sees each step."""

import functools
import logging
import random
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field, replace
from unittest import mock

from harness.fakes.crashing_catalogue import CrashingCatalogue
from harness.samples.parcels import TOWNS
from harness.worlds.retrained import NAME, PARAMETERS, promote, retrain
from harness.worlds.world import ADMIN, ALICE, World, rebuilt, take_event
from polyshare.core.events import SWEEP_DUE, Event
from polyshare.errors import Conflict, Erased, NotFound, Unavailable
from polyshare.registry.catalogue import outbox
from polyshare.runner.sandbox import definitions
from tests.seeded.rules import observations
from tests.seeded.rules.models import HOLDOUT, LIMITS, RIGHT_LIMIT, Data, Model, table
from tests.seeded.rules.oracle import METRICS, Oracle, Upload, Version

STEPS = 12
_DATASET = "acme%2Fparcels"
_REFUSALS = (Conflict, Erased, NotFound)
_MAX_WORK = 1000  # events and jobs without a pause; a round needs about 30
_folder_digest = functools.cache(definitions.folder_digest)  # the environments don't change during a run
_WEIGHTS = {
    "upload_better": 4, "upload_worse": 1.5, "upload_overlapping": 5, "upload_new_input": 1.2, "upload_broken": 0.6,
    "upload_identical": 1, "edit": 0.8, "recall_model": 1.2, "recall_data": 0.6, "erase_model": 0.5, "erase_data": 2,
    "prune": 0.8, "roll_back": 2.5, "approve": 2, "register_by_hand": 0.8, "set_rule": 0.3, "kill": 3,
    "lose_database": 0.7,
}  # fmt: skip
# These pairs are risky, and would be rare by chance.
_SEQUELS = {"roll_back": ["edit", "upload_identical"], "recall_model": ["upload_better", "upload_worse"]}


@dataclass
class Outcome:
    seed: int
    trace: list[str] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)
    counts: Counter[str] = field(default_factory=Counter)


def play(seed, steps=STEPS):
    outcome = Outcome(seed)
    with (
        mock.patch.object(logging.getLogger("polyshare"), "disabled", True),
        mock.patch.object(definitions, "folder_digest", _folder_digest),
    ):
        history = History(random.Random(seed), World(seed), outcome)
        history.set_up()
        for _ in range(steps):
            (action,) = history.chance.choices(list(_WEIGHTS), list(_WEIGHTS.values()))
            history.step(action)
            if action in _SEQUELS and history.chance.random() < 0.7:
                history.step(history.chance.choice(_SEQUELS[action]))
            history.let_time_pass()
        history.finish()
    return outcome


class History:
    """Each action returns a few words for the trace."""

    def __init__(self, chance, world, outcome):
        self.chance, self.world, self._outcome = chance, world, outcome
        self._metric = chance.choice(list(METRICS))
        self.oracle = Oracle(self._metric, outcome.counts, self._report)
        # If others read the model, the check of its readers also refuses erased data, and could hide a fault.
        self._is_private = outcome.seed % 3 < 2
        self._registrant = ADMIN if self._is_private else ALICE
        self._nights = 0
        self._jobs = 0  # that have run

    def set_up(self):
        self._holdout = self.world.dataset({"rows.csv": table(HOLDOUT)}, ADMIN, name="holdout").id
        self._note(f"--no-worse {self._metric}; {self._upload(self._data(self._any_model()))}")
        first = self._train(self.oracle.uploads[0])
        self.world.settle()
        self._set_alias(first, ADMIN)
        terms = {"alias": "production", "dataset": self._holdout, "no_worse": [self._metric]}
        self.world.govern("require", NAME, terms, ADMIN)
        self.set_rule()

    def step(self, action):
        try:
            self._note(f"{action}: {getattr(self, action)() or ''}")
        except _REFUSALS as refusal:
            self._note(f"{action} is refused: {refusal}")
            self._outcome.counts[f"refused requests: {action}"] += 1
        self.world.clock.time += 1
        self._observe()

    def let_time_pass(self):
        """The next action often meets a round in the middle. Admins repair a stopped rule and a lost holder in time."""
        if self.chance.random() < 0.5:
            self.finish()
        else:
            self._work(self.chance.randrange(25))
        if not self.oracle.holder.is_intact and self.chance.random() < 0.3:
            self.step("approve")
        if self.oracle.is_stopped and self.chance.random() < 0.6:
            self.step("set_rule")

    def finish(self):
        """Do all work. A killed process can leave work that only a later sweep finds."""
        for _ in range(2):
            self._work(_MAX_WORK)
            self.world.clock.time += 70
        self.oracle.work_ended()

    # --- uploads ---

    def upload_better(self):
        """The model can also be just as good as the holder."""
        return self._upload(self._data(self._variant(RIGHT_LIMIT)))

    def upload_worse(self):
        return self._upload(self._data(self._variant(self.chance.choice(LIMITS[1:]))))

    def upload_overlapping(self):
        """The data contain the holdout's hard or easy rows for the new model or the holder, or random ones."""
        model = self.chance.choice([self._any_model(), self._variant(self.chance.choice(LIMITS))])
        judge = self.chance.choice([model, self.oracle.holder.data.model])
        hard = [row for row in HOLDOUT if not judge.is_right(row)]
        easy = [row for row in HOLDOUT if judge.is_right(row)]
        rows = self.chance.choice([hard, hard, hard, hard, easy, HOLDOUT])
        share = self.chance.choice([1, 0.7, 0.4])
        return self._upload(self._data(model, self.chance.sample(rows, round(share * len(rows)))))

    def upload_new_input(self):
        return self._upload(self._data(replace(self._variant(RIGHT_LIMIT), needs_price=True)))

    def upload_broken(self):
        return self._upload(self._data(None))

    def upload_identical(self):
        """The files of an earlier version, preferably of one whose model was rolled back."""
        rolled_back = [version.upload for version in self.oracle.versions.values() if version.is_rolled_back]
        return self._upload(self._recent(rolled_back or self.oracle.uploads).data)

    def edit(self):
        return self._upload(self.oracle.uploads[-1].data, metadata={"description": f"edit {len(self.oracle.uploads)}"})

    # --- withdrawals ---

    def recall_model(self):
        version = self._holder_or_recent()
        self._revoke(f"acme/late@{version.number}")
        version.is_withdrawn = True
        return version

    def recall_data(self):
        upload = self.chance.choice([self.oracle.uploads[-1], self._holder_or_recent().upload])
        self._revoke(upload.ref)
        upload.is_recalled = True
        self.oracle.is_paused |= upload in self.oracle.uploads
        return upload.ref

    def erase_model(self):
        version = self._holder_or_recent()
        self._erase(f"acme/late@{version.number}")
        version.is_withdrawn = True
        return version

    def erase_data(self):
        """Most erasures hit good data during their round, which would otherwise promote."""
        upload = self._holder_or_recent().upload
        if self.chance.random() < 0.7:
            self.finish()
            self.step("upload_better")
            upload = self.oracle.uploads[-1]
            self._work(_MAX_WORK, jobs=self.chance.choice([0, 1, 2, 3, 3]))
        self._erase(upload.ref)
        upload.is_erased = True
        return upload.ref

    def prune(self):
        models = self._prune(NAME)
        for number in models:
            self.oracle.versions[number].is_withdrawn = True
        datasets = self._prune(_DATASET)
        for number in datasets:
            self.oracle.uploads[number - 1].is_erased = True
        return f"versions {models}, data {datasets}"

    # --- people's choices ---

    def roll_back(self):
        if len(self.oracle.holders) == 1:
            self.step("upload_better")
            self.finish()
        holder = self.oracle.holder
        earlier = [version for version in self.oracle.versions.values() if version.had_alias and version is not holder]
        return self._set_alias(self._recent(earlier), ADMIN) if earlier else "nothing"

    def approve(self):
        """`alias set` of a version that never had the alias, after the evaluations that its refusals request."""
        versions = [version for version in self.oracle.versions.values() if not version.had_alias]
        usable = [version for version in versions if version.is_usable and version.data.model]
        if not usable:
            return "nothing"
        version = self._recent(usable)
        caller = self.chance.choice([self._registrant, ADMIN]) if version.is_by_hand else ADMIN
        if version.is_by_hand:
            self.finish()
            for scored in (version, self.oracle.holder):
                self._evaluate({"model": f"acme/late@{scored.number}", "dataset": self._holdout})
        try:
            return self._set_alias(version, caller)
        except Conflict as refusal:
            if "evaluate" not in refusal.fields:
                raise
            self._evaluate(refusal.fields["evaluate"])
        return self._set_alias(version, caller)

    def register_by_hand(self):
        data = self._data(self._any_model(), self.chance.sample(HOLDOUT, self.chance.choice([0, 40])))
        registered = self.world.dataset(data.files(), name="other", inline=True)
        return f"{self._train(Upload(f'acme/other@{registered.version}', data))} of {data}"

    def set_rule(self):
        """The rule repeats the training of the newest version that had the alias and is still usable."""
        usable = [version for version in self.oracle.versions.values() if version.had_alias and version.is_usable]
        if not usable:
            return "nothing"
        retrain(self.world, like=f"acme/late@{usable[-1].number}")
        self.oracle.rule_set(usable[-1])
        return f"like {usable[-1]}"

    # --- failures ---

    def kill(self):
        """A process dies just before or just after one of the next commits of a new round."""
        self.step(self.chance.choice(["upload_better", "upload_overlapping"]))
        self._work(self.chance.randrange(22))
        moment = self.chance.randrange(16)
        catalogue = CrashingCatalogue(self.world.catalogue, moment)
        self.world.ports = replace(self.world.ports, catalogue=catalogue)
        while not catalogue.has_crashed and self._work_once():
            self._observe()
        self.world.ports = replace(self.world.ports, catalogue=self.world.catalogue)
        self._outcome.counts["kills"] += catalogue.has_crashed
        return f"at half commit {moment}" if catalogue.has_crashed else "too late"

    def lose_database(self):
        rebuilt(self.world)
        self._outcome.counts["rebuilds"] += 1

    # --- requests ---

    def _upload(self, data, **more):
        registered = self.world.dataset(data.files(), name="parcels", inline=True, **more)
        return f"{self.oracle.uploaded(f'acme/parcels@{registered.version}', data).ref} has {data}"

    def _train(self, upload):
        options = {"name": "late", "parameters": PARAMETERS, "visibility": "private" if self._is_private else None}
        number = self.world.model(upload.ref, self._registrant, **options).version
        self.oracle.versions[number] = Version(number, upload, is_by_hand=True)
        return self.oracle.versions[number]

    def _set_alias(self, version, caller):
        promote(self.world, version.number, caller)
        if version is not self.oracle.holder:
            self._outcome.counts["first moves by a person"] += bool(self.oracle.holder) and not version.had_alias
            self.oracle.moved_by_person(version)
        return f"{version} by {caller.subject}"

    def _evaluate(self, request):
        with suppress(*_REFUSALS):  # the holder can be withdrawn
            self.world.post("evaluate", "/", request, ADMIN)
        self.finish()

    def _revoke(self, ref):
        self.world.govern("revoke", self._id(ref), {"reason": "poisoned", "same_files": "this"}, ADMIN)

    def _erase(self, ref):
        asset = self._id(ref)
        self.world.govern("erase", asset, {"confirm": asset, "same_files": "this"}, ADMIN)

    def _prune(self, name):
        """Returns the numbers of the erased versions."""
        planned = [version.id for version in self.world.govern("prune", name, {"keep": 2}, ADMIN).versions]
        if not planned:
            return []
        erased = self.world.govern("prune", name, {"keep": 2, "confirm": planned}, ADMIN).versions
        return sorted(version.version for version in erased)

    def _id(self, ref):
        return self.world.get("query_status", "/" + ref.replace("/", "%2F"), ADMIN).id

    # --- the registry's own work ---

    def _work(self, count, jobs=None):
        """A sweep, and at most `count` events and jobs. It also stops after this number of `jobs`."""
        last_job = None if jobs is None else self._jobs + jobs
        self.world.bus.publish([Event(SWEEP_DUE, self.world.ports.new_id())])
        for _ in range(count):
            if self._jobs == last_job or not self._work_once():
                return
            self._observe()
        if count == _MAX_WORK:
            self._report("endless: the work doesn't end")

    def _work_once(self):
        """Deliver any waiting event, or run the next job. Returns False if there is neither."""
        world = self.world
        world.clock.time += 0.1
        with suppress(Unavailable, ConnectionError):  # the process was killed
            outbox.deliver(world.ports)
            if not world.bus.queue or (world.runner.queue and self.chance.random() < 0.3):
                has_run = world.runner.run_next()
                self._jobs += has_run
                return has_run
            delivery = world.bus.queue.pop(self.chance.randrange(len(world.bus.queue)))
            if not take_event(world.ports, *delivery) or self.chance.random() < 0.05:
                world.bus.queue.append(delivery)
        return True

    # --- observations ---

    def _observe(self):
        """Show the oracle the alias, the rounds and the plain name. A move that no person made is the rule's."""
        oracle = self.oracle
        for number, dataset in observations.trainings(self.world):
            oracle.versions.setdefault(number, Version(number, oracle.uploads[dataset - 1], is_by_hand=False))
        holders = observations.holders(self.world)
        known = [version.number for version in oracle.holders]
        if holders[: len(known)] != known:
            self._report("history: earlier moves of the alias have changed")
        for number in holders[len(known) :]:
            self._note(f"  the alias moves to version {number}")
            oracle.moved_by_rule(oracle.versions[number])
        for dataset, outcome, reason in observations.rounds(self.world):
            upload = oracle.uploads[dataset - 1]
            if upload.outcome == "running" != outcome:
                self._note(f"  the round of {upload.ref} is {outcome}" + (f": {reason}" if reason else ""))
            oracle.round_is(upload, outcome)
        oracle.plain_name_means(oracle.versions.get(observations.plain_version(self.world)))

    def _note(self, line):
        self._outcome.trace.append(line)

    def _report(self, problem):
        if problem not in self._outcome.problems:
            self._outcome.problems.append(problem)
            self._note(f"BROKEN: {problem}")

    # --- random choices ---

    def _data(self, model, seen=()):
        self._nights += 1
        return Data(self._nights, model, tuple(seen))

    def _any_model(self):
        return Model(tuple(self.chance.choice(LIMITS) for _ in TOWNS))

    def _variant(self, limit):
        """The holder's model with this limit for one town."""
        limits = list(self.oracle.holder.data.model.limits)
        limits[self.chance.randrange(len(limits))] = limit
        return Model(tuple(limits))

    def _holder_or_recent(self):
        return self.chance.choice([self.oracle.holder, self._recent(self.oracle.versions.values())])

    def _recent(self, candidates):
        return self.chance.choice(list(candidates)[-3:])
