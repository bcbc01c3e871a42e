"""Makes the inputs for an object detector, and compares the boxes of its translation with the original's.

The detector gets whole registered images, one at a time, because random pixels contain no objects. It also gets them in
other sizes, because a traced detector may be right only for the size at which it was traced.
"""

from __future__ import annotations

import math
import typing
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import numpy as np
import onnxruntime

from polyshare.toolkit.data import layout
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.image_plan import ImagePlan
from polyshare.toolkit.data.inputs import RulesWithInputs
from polyshare.toolkit.data.report import Unreadable
from polyshare.toolkit.programs import box_sets
from polyshare.toolkit.programs.gate import measures, test_data
from polyshare.toolkit.programs.gate.batches import Batches
from polyshare.toolkit.programs.gate.compare import ComparedBatch, GateComparison
from polyshare.toolkit.programs.gate.rows import cast
from polyshare.toolkit.programs.gate.task import GateTask
from polyshare.toolkit.programs.signature import Signature

_MOST_IMAGES = 16
_MOST_VALUES = 100_000_000  # of all inputs
_STRETCHES = ((0.6, 0.6), (1, 0.55), (0.55, 1), (1.4, 1.4), (0.8, 1.7), (1.7, 0.9))  # of the height and the width
_LONGEST_SIDE = 800  # pixels, before an image is stretched
_MADE_UP_SIZE = (160, 224)
_NOISE = 1e-3  # of an image's range. Without it, an even background gives many boxes the same score

_Image = tuple[np.ndarray, str, str]  # its pixels, its origin ("test" or "resized"), and its name in reports


def inputs(seed: int, task: GateTask, folder: Path | None) -> tuple[Batches, int]:
    """The batches, and the number of registered images in them. Raises Unreadable for a user's bad example."""
    random, batches = np.random.default_rng(seed), Batches()
    (wanted,) = task.inputs
    for pixels, origin, name in _registered(task, folder) if folder else ():
        noise = _NOISE * float(np.ptp(pixels)) * (random.random(pixels.shape, np.float32) - 0.5)
        moved = pixels + noise if "float" in wanted["dtype"] else np.rint(pixels)
        batches.add({wanted["name"]: cast(moved, wanted["dtype"])[np.newaxis]}, [origin], names=[name])
        if sum(array.size for array in batches.arrays.values()) > _MOST_VALUES:
            break
    count = sum(one["origins"] == ["test"] for one in batches.plan)
    free = iter(_MADE_UP_SIZE)
    shape = [size if isinstance(size, int) else next(free) for size in wanted["shape"]]
    bounds = np.array(wanted.get("range") or [0, 1], float)
    batches.add({wanted["name"]: cast(random.uniform(bounds.min(), bounds.max(), shape), wanted["dtype"])}, ["random"])
    return batches, count


def _registered(task: GateTask, folder: Path) -> Iterator[_Image]:
    """Images drawn evenly from the data. The _STRETCHES are divided among the first images, as resized copies."""
    with _skipping_unreadable(task):
        plan, files = _plan_and_files(task, folder)
        files = files[:: math.ceil(len(files) / _MOST_IMAGES)]
        for at, file in enumerate(files):
            with _skipping_unreadable(task):
                yield from _in_sizes(file, plan, f"registered image {at + 1}", _STRETCHES[at :: len(files)])


@contextmanager
def _skipping_unreadable(task: GateTask) -> Iterator[None]:
    try:
        yield
    except Unreadable as error:
        if task.example:
            raise
        task.messages.append(str(error)[:400])


def _plan_and_files(task: GateTask, folder: Path) -> tuple[ImagePlan, list[Source]]:
    reader = test_data.reader_of(typing.cast(RulesWithInputs, task.rules), task.reading)
    files = [file for file in test_data.files(folder, reader) if file.suffix in layout.IMAGES]
    if not files:
        raise Unreadable("a detector is compared on JPEG or PNG images, and there are none")
    if reader.image_plan is None:
        raise Unreadable('the range of the pixels is unknown: describe steps such as "image": [{"divide": 255}]')
    return reader.image_plan, files


def _in_sizes(file: Source, plan: ImagePlan, name: str, stretches: tuple[tuple[float, float], ...]) -> Iterator[_Image]:
    from polyshare.toolkit.data import image_steps  # late: they load Pillow
    from polyshare.toolkit.data.files import images

    image = images.read(file, as_stored=not plan.is_upright)
    yield image_steps.prepared(image, file.name, plan), "test", name
    size = np.array([image.height, image.width]) * min(1, _LONGEST_SIDE / max(image.size))
    for stretch in stretches:
        height, width = map(math.ceil, size * stretch)
        with suppress(Unreadable):  # the model takes only one size
            pixels = image_steps.prepared(image.resize((width, height)), file.name, plan)
            yield pixels, "resized", f"{name} with {width} × {height} pixels"


class BoxComparison(GateComparison):
    """Compares two detectors by their sets of boxes. No search for worse inputs follows, so `add` is called once."""

    def __init__(
        self,
        session: onnxruntime.InferenceSession,
        signature: Signature,
        output_facts: list[dict[str, Any]],
        tolerances: dict[str, Any],
    ) -> None:
        super().__init__(session, signature, output_facts, tolerances)
        self._boxes: dict[str, dict[str, int]] = {}  # by origin

    def report(self) -> dict[str, Any]:
        return super().report() | {"boxes": self._boxes}

    def _set_scales(self, batches: list[ComparedBatch]) -> None:
        """Do nothing: the tolerances of boxes are fixed."""

    def _add(self, batch: ComparedBatch) -> float:
        assert batch.native is not None
        assert batch.onnx is not None
        (origin,) = batch.origins
        found = box_sets.match(batch.native, batch.onnx)
        counts = self._boxes.setdefault(origin, {"same": 0, "tied": 0, "other": 0})
        for kind in counts:
            counts[kind] += getattr(found, kind)
        for name, largest in (("boxes", found.pixels), ("labels", 0.0), ("scores", found.score)):
            into = self.measures[name].by_origin.setdefault(origin, measures.no_differences())
            into["rows"] += 1
            into["rows_outside"] += found.differs
            into["max_absolute"] = max(into["max_absolute"], largest)
        if found.differs:
            self._note_differing(batch, np.zeros(1, int))
        return 0.0


def comparison_for(task: GateTask) -> type[GateComparison]:
    return BoxComparison if task.boxes else GateComparison
