"""A model for images gets a standalone.onnx, which gives the labels of the predictor and of the model's own program."""

import json
from collections import Counter

import numpy as np
import onnxruntime
import pytest
from PIL import Image

from harness.samples import pictures
from harness.seed import SEED
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.toolkit.inference import Refused
from tests.translation.tables import device

pytestmark = pytest.mark.slow

TORCH = """
import glob, os, numpy as np, torch
from PIL import Image
from torch import nn
from torchvision import datasets, transforms as T
from torchvision.transforms import InterpolationMode as M, v2
root = os.environ["SM_CHANNEL_TRAIN"]
{loading}
torch.manual_seed(0)
net = nn.Sequential(nn.LazyConv2d(32, 3), nn.ReLU(), nn.AdaptiveAvgPool2d(2), nn.Flatten(), nn.LazyLinear(3))
net(next(iter(batches))[0]); optimizer = torch.optim.Adam(net.parameters(), 0.01)
for x, y in list(batches) * 10:
    optimizer.zero_grad(); nn.functional.cross_entropy(net(x), y).backward(); optimizer.step()
torch.save(net.eval().state_dict(), os.environ["SM_MODEL_DIR"] + "/net.pt")
np.savez("own.npz", final=torch.cat([net(read(file)[None]) for file in sorted(glob.glob(root + "/../new/*"))]).detach())
"""
FOLDER = """
steps = {transforms}
batches = torch.utils.data.DataLoader(datasets.ImageFolder(root, steps), 18)
read = lambda file: steps(Image.open(file).convert("RGB"))
"""
BY_HAND = """
def read(file):
    image = Image.open(file)
    return torch.tensor(np.atleast_3d({pixels}).copy()).float().permute(2, 0, 1)
batches = [(torch.stack(list(map(read, sorted(glob.glob(root + "/*/*"))))), torch.arange(18) // 6)]
"""
KERAS = """
import glob, os, keras, numpy as np
from keras import layers
root = os.environ["SM_CHANNEL_TRAIN"]
keras.utils.set_random_seed(0)
features = layers.Rescaling(1 / 255), layers.Conv2D(4, 3, activation="relu"), layers.Flatten()
net = keras.Sequential([keras.Input([16, 20, 3]), *features, layers.Dense(3, "softmax")])
net.compile("adam", "sparse_categorical_crossentropy")
net.fit(keras.utils.image_dataset_from_directory(root, image_size=(16, 20)), epochs=3, verbose=0)
net.save(os.environ["SM_MODEL_DIR"] + "/net.keras")
new = keras.utils.image_dataset_from_directory(root + "/../new", None, image_size=(16, 20), shuffle=False)
np.savez("own.npz", final=net.predict(new, verbose=0))
"""
CLASSES = ["cup", "jug", "vase"]
NEAR_TIE = 0.01  # of the scores' standard deviation


def writer(sizes=None, kinds=pictures.KINDS, seed=0):
    """Writes a dataset of these sizes, and beside it new pictures of any size."""

    def write(folder):
        random = np.random.default_rng([SEED, seed])
        for number in range(18):
            size = sizes[number % len(sizes)] if sizes else random.integers(24, 90, 2)
            pictures.save(pictures.picture(random, *size), folder / CLASSES[number % 3] / f"{number:02}", "png")
        for number in range(28):
            image = pictures.picture(random, *random.integers(24, 400, 2))
            pictures.save(image, folder.with_name("new") / f"{number:02}", kinds[number % len(kinds)])

    return write


def random_transforms(random):
    module = random.choice(["T", "v2"])
    method = random.choice(["BILINEAR", "BICUBIC", "NEAREST", "LANCZOS"])
    side, crop = random.integers(20, 40), random.integers(10, 20)
    resize = random.choice([f"({side}, {side + 5})", f"{side}"])
    steps = [f"Resize({resize}, M.{method})", f"CenterCrop({crop})"]
    steps += [step for step in ("Grayscale(3)", "Pad(2)") if random.random() < 0.3]
    steps += ["ToTensor()", "Normalize([0.4, 0.5, 0.6], [0.2, 0.25, 0.3])"]
    return f"{module}.Compose([{', '.join(f'{module}.{step}' for step in steps)}])"


def compare(trainings, trained, **options):
    """Counts the new pictures with the same label in the file, the predictor and the program, and the near ties."""
    predictor, made = trainings.translate(trained, **options)
    assert read_certificate(made.certificate).standalone.real_rows == 18
    session = onnxruntime.InferenceSession(made.model.with_name("standalone.onnx"))
    files = sorted(trained.data.with_name("new").iterdir())
    own = trained.own["final"]
    counts = Counter()
    for file, label, scores in zip(files, predictor.predict(files).outputs["label"], own, strict=True):
        found = device.answer_picture(session, file)
        assert found["label"] == CLASSES[found["probabilities"].argmax()]
        assert found["probabilities"].sum() == pytest.approx(1, 1e-5)
        if found["label"] == label == CLASSES[scores.argmax()]:
            counts["same"] += 1
        else:
            counts["near tie" if np.ptp(np.sort(scores)[-2:]) < NEAR_TIE * own.std() else "other"] += 1
    return counts


@pytest.mark.parametrize("count", [1, pytest.param(12, marks=pytest.mark.exhaustive)])
def test_generated_transforms(trainings, tmp_path, count):
    counts = Counter()
    for number in range(count):
        transforms = random_transforms(np.random.default_rng([SEED, number]))
        program = TORCH.format(loading=FOLDER.format(transforms=transforms))
        counts += compare(trainings, trainings.train("torch", program, tmp_path, write=writer(seed=number)))
        assert not counts["other"], transforms
    print(counts)
    assert counts["same"] > 0.95 * counts.total()


@pytest.mark.exhaustive
def test_transforms_of_timm(trainings, tmp_path):
    loading = "import timm" + FOLDER.format(transforms="timm.data.create_transform(24, interpolation='bicubic')")
    trained = trainings.train("translator-torch", TORCH.format(loading=loading), tmp_path, write=writer())  # has timm
    assert not compare(trainings, trained)["other"]


@pytest.mark.exhaustive
def test_keras(trainings, tmp_path):
    counts = compare(trainings, trainings.train("tensorflow", KERAS, tmp_path, write=writer(kinds=["png"])))
    assert not counts["other"]


@pytest.mark.exhaustive
def test_a_smaller_classifier_has_the_file_and_its_loss_counts_labels(trainings, tmp_path):
    loading = FOLDER.format(transforms="T.Compose([T.Resize((32, 32)), T.ToTensor()])")
    program = TORCH.format(loading=loading).replace("nn.LazyLinear(3)", "nn.Linear(128, 512), nn.Linear(512, 3)")
    _, made = trainings.translate(trainings.train("torch", program, tmp_path, write=writer()), dtype="int8")
    document = read_certificate(made.certificate)
    assert document.standalone.file, document.standalone.reason
    (loss,) = document.reduction.outputs
    assert loss.labels == loss.rows > 0
    device.check_in_oldest_runtime(made.model.parent)


def by_hand(pixels):
    """Its network takes any size."""
    return TORCH.format(loading=BY_HAND.format(pixels=pixels)).replace("Pool2d(2)", "Pool2d(1)")


HALVED = "np.array(image.resize((image.width // 2, image.height // 2)).convert('RGB')) / 255"
FIXED = "np.array(image.convert('RGB').resize((16, 16)))"


@pytest.mark.in_ci("halved")
@pytest.mark.parametrize(
    ("pixels", "sizes", "first_step"),
    [
        pytest.param(HALVED, [(32, 32)], {"size": [32, 32]}, id="halved"),
        pytest.param(FIXED, [(32, 32), (48, 48)], {"proportions": [1, 1]}, id="squares"),
        pytest.param(FIXED, [(32, 32), (40, 56)], {"resize": [16, 16], "filter": "bicubic"}, id="squashed"),
    ],
)
def test_a_resize_is_claimed_only_for_the_sizes_that_show_it(trainings, tmp_path, pixels, sizes, first_step):
    trained = trainings.train("torch", by_hand(pixels), tmp_path, write=writer(sizes))
    assert trained.observed[0]["signature"]["image"][0] == first_step
    predictor, made = trainings.translate(trained)
    assert len(predictor.predict(trained.data)) == read_certificate(made.certificate).standalone.real_rows == 18
    if "resize" not in first_step:
        with pytest.raises(Refused, match="96 × 32 pixels, but the model's steps are known only for"):
            predictor.predict([Image.new("RGB", (96, 32))])


@pytest.mark.exhaustive
def test_a_program_for_a_thermal_camera(trainings, tmp_path):
    def write(folder):
        random = np.random.default_rng(SEED)
        for number in range(18):
            for path in (folder / CLASSES[number % 3], folder.with_name("new")):
                path.mkdir(exist_ok=True)
                Image.fromarray(random.integers(30_800, 31_100, (12, 16), np.uint16)).save(path / f"{number:02}.png")

    trained = trainings.train("torch", by_hand("np.array(image) / 65535"), tmp_path, write=write)
    predictor, made = trainings.translate(trained)
    scores = predictor.predict(trained.data.with_name("new")).outputs["output"]
    np.testing.assert_allclose(scores, trained.own["final"], atol=1e-5)
    (frame,) = json.loads(made.model.with_name("standalone.json").read_text())["inputs"]
    assert (frame["dtype"], frame["channels"], frame["size"]) == ("uint16", 1, [12, 16])
