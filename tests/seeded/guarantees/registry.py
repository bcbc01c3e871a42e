"""A registry with the real functions on the fakes of world.py, and the facts that a history has made true in it."""

import copy
import json
import shutil
import sqlite3
from contextlib import closing
from dataclasses import dataclass, field

from harness.fakes.evaluator import evaluate
from harness.worlds import scored_models
from harness.worlds.world import ADMIN, CAROL
from polyshare.errors import NotFound
from polyshare.registry.catalogue.tables import jobs
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.recovery.outdated import check_database

NAME, ALIAS = "acme/late", "production"
REF = f"{NAME}@{ALIAS}"
ALLOWED = 2  # evaluations of the partner
SECRET_COLUMN = "hiv_status"
FILES = {True: scored_models.translation(), False: scored_models.translation(weight="price")}  # by whether it is good
_evaluations = {}


def evaluate_once(options, inputs):
    """The real evaluator's result. The same options and bytes are scored only once in a process."""
    key = json.dumps(options, sort_keys=True), frozenset(inputs.items())
    if key not in _evaluations:
        _evaluations[key] = evaluate(options, inputs)
    return _evaluations[key]


@dataclass
class Translation:
    model: str
    is_good: bool


@dataclass
class Facts:
    """What the users have done. A restore takes these back too."""

    sources: dict[str, str] = field(default_factory=dict)  # the dataset of each version
    translations: dict[str, Translation] = field(default_factory=dict)
    evaluations: dict[str, str] = field(default_factory=dict)  # the translation of each
    revoked: set[str] = field(default_factory=set)
    erased: set[str] = field(default_factory=set)  # by name, and not by prune
    pruned: set[str] = field(default_factory=set)
    holder: str | None = None  # of the alias
    last_served: dict[str, str | None] = field(default_factory=dict)  # the translation of each earlier holder
    is_required: bool = False
    is_guarded: bool = False  # whether the holder got the alias under the present requirement
    partner_evaluations: set[str] = field(default_factory=set)

    def chain(self, translation):
        """A translation, its model and that model's dataset."""
        model = self.translations[translation].model
        return {translation, model, self.sources[model]}


class RegistryWithFacts:
    """Jobs run only when a history says so."""

    def __init__(self, server, folder):
        self.server, self.world, self._folder = server, server.world, folder
        self.world.settle = self.world.deliver
        server.ledger.finality = server.log.trust
        self.facts, self._backup = Facts(), None
        self.rows = scored_models.add_rows(self.world).id
        header, *lines = scored_models.text(scored_models.ROWS).splitlines()
        private = "\n".join([f"{SECRET_COLUMN},{header}", *(f"x,{line}" for line in lines)])
        self.private_rows = self.world.dataset({"rows.csv": private.encode()}, name="patients").id
        terms = {"evaluations": ALLOWED, "parameters": {"drop": SECRET_COLUMN}}
        self.world.govern("share", self.private_rows, {"organisation": "other", "evaluate_only": terms}, ADMIN)
        self.partner_model = self.world.imported(FILES[True], CAROL, name="theirs", metadata={"framework": "onnx"}).id
        self.world.post("translate", "/", {"model": self.partner_model}, CAROL)
        self.run_jobs()

    def outputs(self, action, parameters, inputs):
        """The fake runner's result of a translation: good or bad, as the history has chosen."""
        job, _ = self.world.runner._running
        planned = self.facts.translations.get(self.world.row(jobs, job).asset)
        return FILES[planned is None or planned.is_good]

    def run_jobs(self):
        while self.world.deliver() or self.world.runner.run_next():
            self.world.clock.time += 0.1

    def status(self, asset):
        """None if it is erased."""
        try:
            return status(self.world.ports, ADMIN, asset)
        except NotFound:
            return None

    def served(self):
        """The finished translation that a new client gets for the alias, if there is one."""
        if self.facts.holder in (None, *self.facts.erased):
            return None
        holder = self.status(self.facts.holder)
        translation = holder and holder.translation and self.status(holder.translation)
        is_finished = translation and translation.state == "translated"
        return translation.id if is_finished and translation.id not in self.facts.erased else None

    def back_up(self):
        self.run_jobs()
        database = sqlite3.connect(":memory:")
        with closing(sqlite3.connect(self._folder / "catalogue.db")) as live:
            live.backup(database)
        log = {path.name: path.read_bytes() for path in (self._folder / "log").iterdir()}
        self._backup = database, log, copy.deepcopy((self.facts, self._ledger_state(), self.world.store._objects))

    def restore(self):
        """Returns whether there is a backup."""
        if self._backup is None:
            return False
        database, log, others = self._backup
        with closing(sqlite3.connect(self._folder / "catalogue.db")) as live:
            database.backup(live)
        shutil.rmtree(self._folder / "log")
        (self._folder / "log").mkdir()
        for name, content in log.items():
            (self._folder / "log" / name).write_bytes(content)
        self.server.log.__init__(self._folder / "log")
        self.facts, ledger, self.world.store._objects = copy.deepcopy(others)
        vars(self.world.ledger).update(ledger)
        self.world.runner.queue.clear()
        check_database(self.world.ports)  # as the next start does
        return True

    def _ledger_state(self):
        return {name: value for name, value in vars(self.world.ledger).items() if not callable(value)}
