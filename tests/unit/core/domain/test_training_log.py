"""The metrics in the logs of trainings. The lines are as the libraries print them by default."""

from __future__ import annotations

import math
import time

import pytest

from polyshare.core.domain.training_log import read_metrics

KERAS_BAR = "\x1b[1m7/7\x1b[0m \x1b[32m━━━━\x1b[0m\x1b[37m\x1b[0m \x1b[1m0s\x1b[0m - loss: 0.30"


@pytest.mark.parametrize(
    ("log", "found"),
    [
        ('{"epoch": 3, "loss": 0.41, "note": "ok"}', [{"epoch": 3, "loss": 0.41}]),
        (
            "{'eval_loss': 0.31, 'norm': 1e-05, 'epoch': 0.5}",
            [{"eval_loss": 0.31, "norm": 1e-5, "epoch": 0.5}],
        ),
        (
            "{'loss': '0.41', 'learning_rate': '5e-05', 'epoch': '0.5'}",
            [{"loss": 0.41, "learning_rate": 5e-5, "epoch": 0.5}],
        ),
        ("""{'SM_HPS': '{"epochs": 30}', 'SM_USER': 'me'}""", []),
        ("Epoch 3/9\n7/7 - 0s - 2ms/step - loss: 0.3 - val_loss: 0.4", [{"epoch": 3, "loss": 0.3, "val_loss": 0.4}]),
        (f"Epoch 4/9\n\r1/7 ━ 0s 2ms/step - loss: 0.9\r{KERAS_BAR}", [{"epoch": 4, "loss": 0.3}]),
        (
            "Epoch 3: 100%|███| 32/32 [00:01<00:00, 30.50it/s, v_num=0, train_loss=0.123]",
            [{"epoch": 3, "train_loss": 0.123}],
        ),
        ("[10]\tvalidation_0-logloss:0.5123", [{"iteration": 10, "validation_0-logloss": 0.5123}]),
        ("[10]\tvalid_0's l2: 0.25", [{"iteration": 10, "valid_0's l2": 0.25}]),
        (
            "10:\tlearn: 0.48\ttest: 0.49\tbest: 0.49 (10)\ttotal: 51ms\tremaining: 120ms",
            [{"iteration": 10, "learn": 0.48, "test": 0.49}],
        ),
        ("loading 5 files: 10 done\nrows: 7\n12:30 loss: 3 at /data/x:4\n{}\n[5, 6]", []),
        ('{"epoch": 1, "loss": NaN}\n{"epoch": 2}', [{"epoch": 1, "loss": math.nan}]),
        ("{'loss': 0.0, 'norm': nan, 'low': -inf}", [{"loss": 0, "norm": math.nan, "low": -math.inf}]),
        ("{'f1': np.float64(0.5), 'loss': tensor(2., device='cuda:0')}", [{"f1": 0.5, "loss": 2}]),
        ("Epoch 3/9\n7/7 - 0s - loss: nan - mode: inference", [{"epoch": 3, "loss": math.nan}]),
        ('{"total": 2, "test": {"f1": 0.9}}', [{"total": 2, "test_f1": 0.9}]),
    ],
)
def test_the_metrics_of_each_step_are_found(log: str, found: list[dict[str, float]]) -> None:
    assert list(read_metrics(log)) == [pytest.approx(step, nan_ok=True) for step in found]


def test_a_hostile_line_takes_no_time() -> None:
    log = [
        "{" + "a" * 1_000_000,
        "[1]\t" + "a-" * 500_000,
        "{" * 5000,
        "{1:" + "-" * 1900 + "1}",
        '{"a": ' + "1" * 1900 + "}",
    ]
    assert list(read_metrics("\n".join(log))) == []


@pytest.mark.parametrize("text", ["a" * 1990, "a-" * 990, "a=" + "1" * 1980 + "%"])
def test_long_words_and_numbers_are_read_in_linear_time(text: str) -> None:
    began = time.process_time()
    assert not list(read_metrics(f"Epoch 1 {text}\n" * 100))
    assert time.process_time() - began < 1.0


def test_numbers_of_steps_are_finite() -> None:
    assert all(math.isfinite(step["epoch"]) for step in read_metrics(f"Epoch {'9' * 400} loss: 0.5"))
