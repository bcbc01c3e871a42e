"""Invented tables whose rows are related in a known way."""

import numpy as np
import pandas as pd


def ordinary(count=300, seed=0):
    """Rows that are independent of each other."""
    chance = np.random.default_rng(seed)
    frame = pd.DataFrame(chance.normal(size=(count, 4)).round(3), columns=list("abcd"))
    frame["town"] = chance.choice([f"town {letter}" for letter in "ABCDEFGHIJKL"], count)
    frame["age"] = chance.integers(18, 70, count)
    frame["y"] = (frame.a + frame.b * frame.c + chance.normal(size=count)).round(3)
    return frame


def patients(count=30, visits=10, seed=0):
    """Each patient has typical values and a typical target, which say nothing about another patient."""
    chance = np.random.default_rng(seed)
    who = np.repeat(np.arange(count), visits)
    values = chance.normal(size=(count, 5))[who] + chance.normal(0, 0.05, (len(who), 5))
    frame = pd.DataFrame(values.round(3), columns=[*"abcd", "y"])
    frame.insert(0, "patient", 100 + 7 * who)
    return frame


def drift(count=600, seed=0):
    """An hourly log in which all values wander on their own, so that none predicts the target."""
    walks = np.random.default_rng(seed).normal(size=(count, 5)).cumsum(axis=0)
    frame = pd.DataFrame(walks.round(3), columns=[*"abcd", "y"])
    frame.insert(0, "at", pd.date_range("2024-03-01", periods=count, freq="h"))
    return frame


def two_sites(hours=200, seed=0):
    """An hourly log of two levels that wander slowly, with a noisy measurement of each."""
    chance = np.random.default_rng(seed)
    levels = (np.array([10, 50]) + chance.normal(0, 0.3, (hours, 2)).cumsum(axis=0)).ravel()
    at = pd.date_range("2024-03-01", periods=hours, freq="h").repeat(2)
    noisy = levels + chance.normal(0, 2, len(levels))
    return pd.DataFrame({"at": at, "site": ["north", "south"] * hours, "load": noisy, "level": levels}).round(
        {"load": 2}
    )


def meter(days=30, seed=0):
    """An hourly meter that is high from 8 to 18 o'clock."""
    at = pd.date_range("2024-03-01", periods=24 * days, freq="h")
    load = np.where((at.hour >= 8) & (at.hour < 18), 80, 20) + np.random.default_rng(seed).normal(0, 2, len(at))
    return pd.DataFrame({"at": at, "load": load.round(1)})


def notes(count=200, seed=0):
    """Free texts, of which every eighth is urgent and says so."""
    chance = np.random.default_rng(seed)
    parts = ["pump", "valve", "motor", "belt", "filter", "sensor", "line", "shift", "panel", "cable"]
    urgent = np.arange(count) % 8 == 0
    texts = [" ".join([*chance.choice(parts, 5), "Smoke and sparks!" if one else "checked, fine"]) for one in urgent]
    return pd.DataFrame({"note": texts, "urgent": np.where(urgent, "yes", "no")})


def csv(frame):
    return frame.to_csv(index=False)
