"""An alias with a retraining rule, on the fakes of world.py. Each version of the data decides its model's scores."""

from harness.worlds.scored_models import add_rows, translation
from harness.worlds.world import ADMIN, ALICE

NAME = "acme%2Flate"
PARAMETERS = {"copy": True, "framework": "onnx"}


def upload(world, *, is_good=True, name="parcels", **more):
    files = translation() if is_good else translation(weight="price")
    return world.dataset({f"train/{path}": data for path, data in files.items()}, name=name, **more)


def prepare(world, *, is_good=True, holdout=None, admin=ADMIN, **of_model):
    """Version 1 is in production, and the rule is set. Returns that version."""
    rows = add_rows(world, ADMIN, visibility=holdout)
    first = world.model(upload(world, is_good=is_good).id, name="late", parameters=PARAMETERS, **of_model)
    world.settle()
    promote(world, 1)
    world.govern("require", NAME, {"alias": "production", "dataset": rows.id, "no_worse": ["f1"]}, ADMIN)
    retrain(world, admin)
    return first


def retrain(world, caller=ADMIN, **changes):
    return world.govern("retrain", NAME, {"alias": "production", "dataset": "acme/parcels", **changes}, caller)


def promote(world, version, caller=ADMIN, **more):
    return world.govern("alias", f"{NAME}@{version}", {"alias": "production", **more}, caller)


def night(world, **more):
    """Upload a version, and return its round when all work is done."""
    upload(world, **more)
    world.settle(sweeps=1)
    return rule_of(world).rounds[0]


def rule_of(world, caller=ADMIN):
    (rule,) = world.get("govern", f"/{NAME}/aliases", caller).rules
    return rule


def outcomes(world):
    """The oldest comes first."""
    return [(one.dataset, one.model, one.outcome) for one in reversed(rule_of(world).rounds)]


def in_production(world, caller=ALICE):
    return world.get("query_status", f"/{NAME}@production", caller).version
