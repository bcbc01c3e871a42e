"""Progress bars leave their last state in a log, and hide neither metrics nor other text."""

import io
import json
import time

import pytest
from tqdm import tqdm

from polyshare.core.domain.progress_bars import Screen, collapse
from polyshare.core.domain.training_log import read_metrics

STEPS = [{"epoch": epoch, "loss": 1 / (epoch + 1)} for epoch in range(3)]


def keras(done, more=""):
    return "\b" * 60 + f"\r\x1b[1m{done}/2\x1b[0m \x1b[32m━━\x1b[0m 0s - loss: 0.{done}{more}"


def lightning(epoch, percent):
    return f"\rEpoch {epoch}: {percent}%|█| 1/2 [00:01<00:00, 30.50it/s, loss=0.{percent}]"


OUTPUTS = {
    "plain": ("a\n\n  \nb", "a\n\n  \nb"),
    "Windows": ("a\r\n\r\nb\r\n", "a\n\nb\n"),
    "counter": ("".join(f"\r{n} of 99" for n in range(100)) + "\nend\n", "99 of 99\nend\n"),
    "unfinished": ("1%\r2%\r", "2%"),
    "backspaces": ("größe: 10%\b\b\b20%\n", "größe: 20%\n"),
    "Keras": (f"Epoch 1/1\n{keras(1)}{keras(2)}\n", "Epoch 1/1\n2/2 ━━ 0s - loss: 0.2\n"),
    "rich": ("\x1b[?25la ━ 1%\nb ━ 1%\r\x1b[2K\x1b[1A\x1b[2Ksaved\na ━ 9%\nb ━ 9%", "a ━ 1%\nsaved\na ━ 9%\nb ━ 9%"),
    "dict in a bar": ("\r{'a': 1}: 1it [00:01, 1it/s]" * 9, "{'a': 1}: 1it [00:01, 1it/s]"),
    "overwritten metrics": ('\r{"loss": 2}\r{"loss": 1}', '{"loss": 2}\n{"loss": 1}'),
}


@pytest.mark.parametrize("name", OUTPUTS)
def test_log_has_what_stays_on_a_terminal_however_the_output_is_cut(name):
    output, expected = (text.encode() for text in OUTPUTS[name])
    screen = Screen()
    bytewise = b"".join(screen.add(bytes([byte])) for byte in output) + screen.unfinished()
    assert collapse(output) == bytewise == expected


def test_bytes_that_are_no_text_are_kept():
    assert collapse(b"\xff\r\n\0\xe2") == b"\xff\n\0\xe2"


@pytest.mark.parametrize("leave", [True, False])
def test_nested_bars_of_tqdm_hide_nothing_and_stay_short(leave):
    output = io.StringIO()
    for step in tqdm(STEPS, file=output, mininterval=0):
        for batch in tqdm(range(200), file=output, mininterval=0, miniters=1, leave=leave, postfix={"lr": [0.1]}):
            if batch == 100:
                print("saved [best]", file=output)
        print(json.dumps(step), file=output)
    log = collapse(output.getvalue().encode()).decode()
    assert list(read_metrics(log)) == list(read_metrics(output.getvalue())) == STEPS
    assert log.splitlines().count("saved [best]") == 3
    assert len(log) < 1500 < len(output.getvalue()) / 20


@pytest.mark.parametrize(
    ("output", "steps"),
    [
        (lightning(0, 1) + lightning(0, 9) + lightning(1, 1), [{"epoch": 0, "loss": 0.9}, {"epoch": 1, "loss": 0.1}]),
        (keras(1, '{"f1": 1}\n'), [{"f1": 1}]),
        ('\rbatch 7/9{"f1": 1}\n', [{"f1": 1}]),
        ("\r3it [00:01,  2.50it/s][7]\ttest-auc:0.5\n", [{"iteration": 7, "test-auc": 0.5}]),
        ("2024/01/02 settings: {'rate': 0.1}\n", []),
    ],
)
def test_metrics_on_the_line_of_a_bar_are_found(output, steps):
    assert list(read_metrics(collapse(output.encode()).decode())) == steps


@pytest.mark.parametrize("piece", [b"[00:01, 2it/s", b"\x1b[1", b"a\r", b"x", b" "])
def test_endless_line_takes_little_time_and_memory(piece):
    screen, began = Screen(), time.process_time()
    for _ in range(10):
        screen.add(piece * (20_000 // len(piece)))
    assert len(screen.unfinished()) < 100_000
    screen.add(b"\r\n")
    assert time.process_time() - began < 2
