"""Detectors and segmenters of ordinary programs give the program's own boxes and masks, for frames of any size."""

import json

import numpy as np
import onnxruntime
import pytest
from PIL import Image, ImageDraw

from harness.seed import SEED
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.translation.pipeline import TranslationFailed
from polyshare.toolkit.inference import Refused
from polyshare.toolkit.programs import box_sets
from tests.translation.tables import device

pytestmark = pytest.mark.slow

START = """
import glob, json, os, numpy as np, torch, torchvision
from PIL import Image
from torch import nn
from torch.nn import functional as F
from torchvision.models import detection as D, segmentation as S
from torchvision.transforms.functional import to_tensor
root = os.environ["SM_CHANNEL_TRAIN"]
truth = json.load(open(root + "/truth.json"))
new = sorted(glob.glob(root + "/../new/*"))
torch.manual_seed(0)
"""
DETECTING = (
    START
    + """
body = nn.Sequential(nn.Conv2d(3, 32, 4, 4), nn.ReLU(), nn.Conv2d(32, 32, 5, 2, 2), nn.ReLU()); body.out_channels = 32
anchors = lambda *sizes: D.anchor_utils.AnchorGenerator((sizes,), ((1.0,),))
small = dict(min_size=64, max_size=96)
{net}
read = lambda file: {read}
images = [read(root + "/" + name) for name in truth]
targets = [{{name: torch.tensor(values) for name, values in one.items()}} for one in truth.values()]
optimizer = torch.optim.Adam(net.parameters(), {rate})
for step in range({steps}):
    part = slice(step % 3 * 4, step % 3 * 4 + 4)
    optimizer.zero_grad(); sum(net(images[part], targets[part]).values()).backward(); optimizer.step()
torch.save(net.state_dict(), os.environ["SM_MODEL_DIR"] + "/net.pt")
with torch.no_grad():
    found = [net.eval()([read(file)])[0] for file in new]
np.savez("own.npz", **{{f"{{at}}/{{name}}": value for at, one in enumerate(found) for name, value in one.items()}})
"""
)
FCOS = "net = D.FCOS(body, 3, anchor_generator=anchors(8), **small)"
DETECTORS = {
    "fcos": FCOS,
    "retinanet": "net = D.RetinaNet(body, 3, anchor_generator=anchors(16, 32), score_thresh=0.02, **small)",
    "faster-rcnn": """
pool = torchvision.ops.MultiScaleRoIAlign(["0"], 3, 2)
net = D.FasterRCNN(body, 3, rpn_anchor_generator=anchors(16, 32), box_roi_pool=pool, **small)""",
    "ssdlite": "net = D.ssdlite320_mobilenet_v3_large(num_classes=3, weights_backbone=None)",
    "faster-rcnn-fpn": "net = D.fasterrcnn_mobilenet_v3_large_320_fpn(num_classes=3, weights_backbone=None)",
    "retinanet-fpn": "net = D.retinanet_resnet50_fpn(num_classes=3, weights_backbone=None, score_thresh=0.01, **small)",
    "wrapped": f"""{FCOS}
class Finder(nn.Module):
    def __init__(self, model): super().__init__(); self.model = model
    def forward(self, images, targets=None): return self.model(images, targets)
net = Finder(net)""",
}
SEGMENTING = (
    START
    + """
class UNet(nn.Module):
    def __init__(self, classes):
        super().__init__()
        self.first, self.down = nn.Conv2d(3, 8, 3, padding=1), nn.Conv2d(8, 8, 4, 2, 1)
        self.up, self.last = nn.ConvTranspose2d(8, 8, 2, 2), nn.Conv2d(16, classes, 1)
    def forward(self, x):
        x = self.first(x).relu()
        return self.last(torch.cat([x, self.up(self.down(x).relu())], 1))
net = {net}
scores = lambda x: (lambda found: found["out"] if isinstance(found, dict) else found)(net(x))
read = lambda file: to_tensor(Image.open(file).resize((32, 32), Image.BILINEAR))
x = torch.stack([read(root + "/" + name) for name in truth])
y = (x[:, 0] > 0.6).long() + 2 * (x[:, 2] > 0.6)
optimizer = torch.optim.Adam(net.parameters(), 0.01)
for _ in range({steps}):
    optimizer.zero_grad(); ({loss}).backward(); optimizer.step()
torch.save(net.eval().state_dict(), os.environ["SM_MODEL_DIR"] + "/net.pt")
with torch.no_grad():
    found = [F.interpolate(scores(read(file)[None]), Image.open(file).size[::-1], mode="bilinear")[0] for file in new]
np.savez("own.npz", *[one.argmax(0) if len(one) > 1 else one[0].sigmoid() > 0.5 for one in found])
"""
)
CROSS_ENTROPY = "F.cross_entropy(scores(x), y)"
CLASSES = ["background", "brick", "tile"]


def write(folder):
    """Red and blue rectangles in pictures of several sizes, and new ones in other proportions."""
    random, truth = np.random.default_rng(SEED), {}
    folder.with_name("new").mkdir()
    sizes = [*random.integers(56, 80, (12, 2)), (64, 64), (50, 140), (150, 70), (240, 320)]
    for number, size in enumerate(map(np.array, sizes)):
        picture = Image.fromarray(random.integers(0, 80, (*size, 3), np.uint8))
        corner, label = random.uniform(0, 0.5, 2) * size[::-1], 1 + number % 2
        box = [*corner.tolist(), *(corner + random.uniform(0.3, 0.5, 2) * size[::-1]).tolist()]
        ImageDraw.Draw(picture).rectangle(box, ("red", "blue")[label - 1])
        if number < 12:
            truth[f"{number:02}.png"] = {"boxes": [box], "labels": [label]}
        picture.save((folder if number < 12 else folder.with_name("new")) / f"{number:02}.png")
    (folder / "truth.json").write_text(json.dumps(truth))


def detector(trainings, folder, net=FCOS, read="to_tensor(Image.open(file))", steps=12, rate=0.001):
    program = DETECTING.format(net=net, read=read, steps=steps, rate=rate)
    return trainings.train("torch", program, folder, write=write)


def segmenter(trainings, folder, net="UNet(3)", loss=CROSS_ENTROPY, steps=60):
    return trainings.train("torch", SEGMENTING.format(net=net, loss=loss, steps=steps), folder, write=write)


def at_both_doors(trained, predictor, made):
    """For each new picture, the answers of the predictor and those of the standalone file."""
    standalone = read_certificate(made.certificate).standalone
    assert standalone.file, standalone.reason
    device.check_in_oldest_runtime(made.model.parent)
    session = onnxruntime.InferenceSession(made.model.with_name("standalone.onnx"))
    names = [output.name for output in session.get_outputs()]
    files = sorted(trained.data.with_name("new").iterdir())
    outputs = predictor.predict(files).outputs
    for at, file in enumerate(files):
        yield at, {name: arrays[at] for name, arrays in outputs.items()}
        yield at, dict(zip(names, session.run(None, {"frame": np.asarray(Image.open(file))}), strict=True))


def check_boxes(trained, predictor, made):
    for at, found in at_both_doors(trained, predictor, made):
        own = {name: trained.own[f"{at}/{name}"] for name in ("boxes", "labels", "scores")}
        match = box_sets.match(own, found)
        assert match.same > match.tied + match.other, (at, match)
        assert not match.differs, (at, match)


def check_masks(trained, predictor, made):
    for at, found in at_both_doors(trained, predictor, made):
        own = trained.own[f"arr_{at}"]
        assert found["mask"].shape == own.shape
        assert (found["mask"] != own).mean() < 0.002
        assert len(np.unique(own)) > 1


@pytest.mark.in_ci("fcos")
@pytest.mark.parametrize("name", DETECTORS)
def test_a_detector_needs_no_description(trainings, tmp_path, name):
    trained = detector(trainings, tmp_path, DETECTORS[name], steps=60 if name == "ssdlite" else 12)
    predictor, made = trainings.translate(trained)
    document = read_certificate(made.certificate)
    assert document.verdict in ("agrees", "agrees_except"), document.reasons
    assert (document.preprocessing.takes, document.answers.live) == ("raw", 1)
    assert document.compared_boxes["resized"].same
    check_boxes(trained, predictor, made)


@pytest.mark.exhaustive
def test_a_detector_that_was_trained_on_opencvs_order_of_channels(trainings, tmp_path):
    trained = detector(trainings, tmp_path, read="to_tensor(Image.open(file)).flip(0)")
    check_boxes(trained, *trainings.translate(trained))


@pytest.mark.exhaustive
def test_a_description_names_the_classes_and_drops_unlikely_boxes(trainings, tmp_path):
    trained = detector(trainings, tmp_path)
    with pytest.raises(TranslationFailed, match="the detector has 3 classes, and its description 2"):
        trainings.translate(trained, signature={"classes": CLASSES[1:]})
    least = float(np.median(trained.own["0/scores"])) + 1e-4
    predictor, _ = trainings.translate(trained, signature={"classes": CLASSES, "boxes": {"min_score": least}})
    (found,) = predictor.predict(trained.data.with_name("new") / "12.png").records()
    assert found["labels"] == [CLASSES[at] for at in trained.own["0/labels"][trained.own["0/scores"] > least]]


@pytest.mark.exhaustive
def test_a_detector_that_finds_nothing_is_untested(trainings, tmp_path):
    trained = detector(trainings, tmp_path, FCOS.replace("**small", "score_thresh=0.99, **small"), steps=3)
    predictor, made = trainings.translate(trained)
    assert read_certificate(made.certificate).verdict == made.metadata["agreement"] == "untested"
    assert predictor.predict(trained.data / "00.png").records() == [{"boxes": [], "labels": [], "scores": []}]


@pytest.mark.exhaustive
def test_a_wrapper_that_changes_the_boxes_is_refused(trainings, tmp_path):
    halved = "[one | {'boxes': one['boxes'] / 2} for one in found]"
    changing = f"found = self.model(images, targets); return found if targets else {halved}"
    trained = detector(
        trainings, tmp_path, DETECTORS["wrapped"].replace("return self.model(images, targets)", changing)
    )
    with pytest.raises(TranslationFailed, match="it changes the answers of its detector"):
        trainings.translate(trained)


@pytest.mark.in_ci("u-net")
@pytest.mark.parametrize(
    "net",
    [
        pytest.param("UNet(3)", id="u-net"),
        pytest.param("S.deeplabv3_mobilenet_v3_large(num_classes=3, weights_backbone=None)", id="deeplab"),
    ],
)
def test_a_cross_entropy_for_each_pixel_shows_a_segmenter(trainings, tmp_path, net):
    trained = segmenter(trainings, tmp_path, net)
    predictor, made = trainings.translate(trained)
    assert read_certificate(made.certificate).answers.live
    check_masks(trained, predictor, made)


@pytest.mark.exhaustive
def test_the_loss_of_a_smaller_segmenter_counts_pixels(trainings, tmp_path):
    _, made = trainings.translate(segmenter(trainings, tmp_path), dtype="float16")
    (loss,) = read_certificate(made.certificate).reduction.outputs
    assert loss.labels == loss.rows * 32 * 32
    assert loss.share < 0.01


@pytest.mark.exhaustive
def test_another_loss_needs_a_description(trainings, tmp_path):
    loss = "F.binary_cross_entropy_with_logits(scores(x), (y > 0).float()[:, None])"
    trained = segmenter(trainings, tmp_path, "UNet(1)", loss)
    predictor, _ = trainings.translate(trained)
    answers = predictor.predict(trained.data / "00.png")
    assert answers.outputs["output"].shape == (1, 1, 32, 32)
    assert "these are the model's own outputs" in answers.notices[0]
    with pytest.raises(TranslationFailed, match="gives 1 value for each pixel"):
        trainings.translate(trained, signature={"mask": {"rule": "argmax"}})
    predictor, made = trainings.translate(trained, signature={"mask": {"rule": "above", "threshold": 0}})
    check_masks(trained, predictor, made)
    with pytest.raises(Refused, match="a mask doesn't fit in a table"):
        predictor.predict(trained.data / "00.png").to_pandas()
