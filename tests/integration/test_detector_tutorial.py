"""The tutorial for detectors works as written, and its mAP is that of the program's own boxes."""

import json
import subprocess
import sys

import numpy as np
import pytest

from harness.documentation.devices import shell
from harness.documentation.manual import blocks
from harness.machines.machine import Machine
from harness.paths import ROOT
from harness.translation import workshop
from harness.waiting import wait_until

pytestmark = [pytest.mark.exhaustive, pytest.mark.timeout(1800)]

TRAIN, REQUIRE, RETRAIN, LIST, DEVICE = (text for _, text in blocks("docs/tutorials/detector-to-device.md"))
# It follows the start of the program, up to its examples.
OWN_MAP = """
from pycocotools.coco import COCO
from pycocotools.cocoeval import COCOeval
net.load_state_dict(torch.load(out / "detector.pt"))
found = []
for image in coco["images"]:
    (own,) = net.eval()([example(image)[0]])
    for box, label, score in zip(box_convert(own["boxes"], "xyxy", "xywh"), own["labels"], own["scores"]):
        found.append({"image_id": image["id"], "category_id": int(label), "bbox": box.tolist(), "score": float(score)})
truth = COCO(data / "annotations.json")
scores = COCOeval(truth, truth.loadRes(found), "bbox")
scores.evaluate(), scores.accumulate(), scores.summarize()
print(scores.stats[0])
"""


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    machine = Machine(tmp_path_factory.mktemp("user"), POLYSHARE_SWEEP_SECONDS="1")
    (machine.home / "examples").symlink_to(ROOT / "examples")
    with machine.running():
        print(shell(machine, TRAIN + REQUIRE))
        yield machine


def test_the_map_is_that_of_the_programs_own_boxes(machine):
    home = machine.home
    machine.polyshare("fetch", "local/finder@1", "-o", "native")
    machine.polyshare("fetch", "local/resnet", "-o", "base")
    install = ["pip", "install", "--quiet", "--no-deps", "--target", home / "packages", "--python", sys.executable]
    requirements = ROOT / "examples/scoring/coco_map/requirements.txt"
    subprocess.run([sys.executable, "-m", "uv", *install, "-r", requirements], check=True)
    folders = {"SM_CHANNEL_TRAIN": "holdout", "SM_CHANNEL_BASE": "base", "SM_MODEL_DIR": "native"}
    start = f"import os, sys; os.chdir({str(home)!r}); os.environ.update({folders}); sys.path.append('packages')\n"
    program = (ROOT / "examples/detector/code/train.py").read_text().partition("examples = ")[0]
    own = float(workshop.run("uv:torch", "-c", start + program + OWN_MAP).splitlines()[-1])
    with machine.client() as client:
        scored = client.evaluate("local/finder@1", "local/holdout", for_alias="production", wait=True)
    print(own, scored.score("map").value)
    assert scored.score("map").value == pytest.approx(own, abs=0.005)
    assert len(list((home / "drawn").rglob("*.png"))) == 80


def test_new_pictures_retrain_it_and_the_device_prints_its_boxes(machine):
    shell(machine, RETRAIN)
    with machine.client() as client:
        wait_until(
            lambda: [one for one in client.aliases("local/finder").rules[0].rounds if one.outcome != "running"], 900
        )
    assert "promoted" in shell(machine, LIST)

    printed = shell(machine, DEVICE).partition("using local/finder@2\n")[2]
    found = [(label, list(map(int, corners))) for label, _, *corners in map(str.split, printed.splitlines())]
    coco = json.loads((machine.home / "holdout/annotations.json").read_text())
    parts = [part for part in coco["annotations"] if part["image_id"] == 0]
    assert len(found) == len(parts)
    for part in parts:
        x, y, width, height = part["bbox"]
        name = coco["categories"][part["category_id"] - 1]["name"]
        assert any(label == name and np.allclose(box, [x, y, x + width, y + height], atol=6) for label, box in found)
