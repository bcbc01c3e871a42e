"""A scoring program with business costs, and its dataset: parcels whose labels are in a file of their own."""

from harness.samples.parcels import HEADER, text

MISSED, FALSE_ALARM = 37, 3  # the costs of a late parcel that the model misses, and of the opposite mistake
PROGRAM = f"""\
import json, os, pathlib
import numpy as np

data, answers = (pathlib.Path(os.environ[name]) for name in ("SM_CHANNEL_TEST", "SM_CHANNEL_ANSWERS"))
answer = np.load(answers / "parcels.csv.npz")
true = np.array((data / "late.txt").read_text().split())[answer["line"] - 2]
missed, false_alarms = (int(np.sum((true == label) & (answer["label"] != label))) for label in ("yes", "no"))
cost = json.loads(os.environ["SM_HPS"]).get("missed", {MISSED}) * missed + {FALSE_ALARM} * false_alarms
metrics = {{"cost": cost, "accuracy": 1 - (missed + false_alarms) / len(true), "missed": missed}}
pathlib.Path(os.environ["SM_OUTPUT_DIR"], "metrics.json").write_text(json.dumps(metrics))
"""


def holdout(rows):
    """The files of a dataset."""
    inputs = text([row[:-1] for row in rows], HEADER[:-1])
    return {"parcels.csv": inputs.encode(), "late.txt": "\n".join(row[-1] for row in rows).encode()}


def cost_of_rule(rows, missed=MISSED):
    """The cost of a model that calls exactly the heavy parcels late."""
    wrong = [late for _, _, weight, _, late in rows if (late == "yes") != (weight > 20)]
    return missed * wrong.count("yes") + FALSE_ALARM * wrong.count("no")
