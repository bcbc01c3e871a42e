"""Rows that add up other rows are neither learnt nor scored, and ordinary rows stay whatever they are called."""

import numpy as np
import pandas as pd
import pytest

from harness.predictions.evaluator import evaluator
from harness.samples.parcels import read
from polyshare.toolkit.data.files import formats
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.data.totals import without_totals

RANDOM = np.random.default_rng(1)
SHOPS = pd.DataFrame(
    {
        "region": ["east"] * 12 + ["north"] * 7 + ["west"] * 21,
        "staff": RANDOM.integers(2, 20, 40),
        "rating": RANDOM.uniform(1, 5, 40).round(1),
        "sales": RANDOM.uniform(100, 900, 40).round(2),
    }
)
REGIONS = [rows for _, rows in SHOPS.groupby("region")]


def total(rows, label):
    sums = {"staff": rows.staff.sum(), "rating": rows.rating.mean().round(1), "sales": round(rows.sales.sum(), 1)}
    return pd.DataFrame([{"region": label, **sums}])


def with_subtotals(label):
    return [part for rows in REGIONS for part in (rows, total(rows, label.format(rows.region.iloc[0])))]


LAYOUTS = {
    "last row without a label": [SHOPS, total(SHOPS, "")],
    "last row with any label": [SHOPS, total(SHOPS, "All shops")],
    "first row": [total(SHOPS, "Total"), SHOPS],
    "subtotals": with_subtotals("Total"),
    "subtotals with their names": with_subtotals("{} total"),
    "subtotals without labels": with_subtotals(""),
    "subtotals and a total": [*with_subtotals("Subtotal"), total(SHOPS, "")],
    "subtotals above their blocks": [part for rows in REGIONS for part in (total(rows, "Summe"), rows)],
    "subtotals of some blocks": with_subtotals("Total")[:-1],
}


def csv(parts):
    return pd.concat(parts).to_csv(index=False)


@pytest.mark.parametrize("layout", LAYOUTS)
def test_totals_are_neither_learnt_nor_scored(layout, tmp_path):
    trained, report = read(tmp_path, csv(LAYOUTS[layout]))
    assert trained.train.y.tolist() == SHOPS.sales.tolist()
    assert "in a.csv, line" in report
    rules = {"encoding": [{"column": "staff"}], "target": "sales"}
    found = evaluator(tmp_path)(csv(LAYOUTS[layout]), {"x": ("float64", 1)}, rules)
    assert found["scores"]["mae"]["value"] == pytest.approx((SHOPS.sales - SHOPS.staff).mean())


def test_total_that_does_not_add_up_is_refused_unless_it_is_a_category(tmp_path):
    stale = csv([SHOPS[:20], total(SHOPS[9:], "Total"), SHOPS[20:]])
    with pytest.raises(Unreadable, match=r"line 22, column 'region' seems to mark a total.*categories=region"):
        read(tmp_path, stale)
    assert len(read(tmp_path, stale, categories="region")[0].train.y) == 41


def kept(frame):
    table = formats.read(Source.in_memory("a.csv", csv([frame]).encode()), Options(header=True), ReadingReport())
    return len(without_totals(table, Options(), ReadingReport()))


def test_series_that_doubles_has_no_total():
    assert kept(pd.DataFrame({"cells": 2 ** np.arange(30), "mass": 0.5 * 2 ** np.arange(30)})) == 30


def test_ordinary_tables_lose_no_row():
    """Small whole numbers add up by chance most often."""
    random = np.random.default_rng(0)
    for _ in range(150):
        rows = int(random.integers(12, 120))
        frame = pd.DataFrame({"cover": random.choice(["Basic", "Total", ""], rows, p=random.dirichlet([4, 2, 1]))})
        for name in "abcd"[: random.integers(1, 5)]:
            frame[name] = random.choice([random.poisson(1, rows), random.integers(-3, 9, rows), random.random(rows)])
        assert kept(frame.assign(cover=[*frame.cover[:-1], "Basic"])) == rows
