import random

from polyshare.core.api import LogPiece
from polyshare.page.views.curves import Curves


def test_curves_have_each_step_however_the_logs_arrive():
    chance = random.Random(1)
    lines = [b"Epoch %d/3000\n9/9 - 1s - loss: %d\n" % (epoch, abs(epoch - 777)) for epoch in range(3000)]
    logs = {"first": b"".join(lines[:1000]), "second": b""}

    def read(training, start):
        return LogPiece(logs[training][start : start + chance.randint(50, 900)], len(logs[training]))

    curves = Curves(("first", "second"))
    for end in (1000, 1001, 3000):
        logs["second"] = b"".join(lines[1000:end])
        curves.catch_up(read, seconds=60)
        (loss,) = curves.drawn()
        assert (loss.steps, loss.first, loss.lowest, loss.last) == (end, 777, 0, end - 778)
    assert len(loss.points.split()) == 750
