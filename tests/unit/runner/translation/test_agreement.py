"""Judging the measurements of the sandbox on the trusted side."""

from __future__ import annotations

import json
import math
from pathlib import Path

import pytest

from polyshare.errors import Invalid
from polyshare.runner.translation import agreement, certificate, certify
from polyshare.runner.translation.agreement import Answered, Measured, Measures, Output
from polyshare.runner.translation.options import ConversionOptions


def measures(rows: int = 1000, outside: int = 0, **more: int) -> Measures:
    counts = dict.fromkeys(Measures.__struct_fields__, 0) | {"rows": rows, "rows_outside": outside} | more
    return Measures(**{**counts, "max_absolute": 0.0, "max_relative": 0.0})


def output(outside: int = 0, *, jumps: list[str] | None = None, origin: str = "random", **more: object) -> Output:
    fields = {"name": "y", "role": "values", "method": "predict", "dtype": "float32", "precision": "float32"} | more
    by_origin = {"test": measures(), origin: measures(outside=outside)}
    return Output(**fields, jumps=jumps or [], scale=1.0, by_origin=by_origin, cast=None)  # type: ignore[arg-type]


def measured(*outputs: Output, **answered: Answered) -> Measured:
    return Measured({"random": Answered(1000, 1000, 0, 0), **answered}, [], [], [0.0], list(outputs))


def test_output_within_tolerance_agrees() -> None:
    assert agreement.judge(measured(output()), agreement.MAX_AFFECTED) == ("agrees", [])


def test_one_deviating_row_of_a_continuous_output_disagrees() -> None:
    verdict, reasons = agreement.judge(measured(output(1)), agreement.MAX_AFFECTED)
    assert verdict == "disagrees"
    assert "1 of 2000 rows" in reasons[0]


def test_discontinuous_output_may_deviate_in_a_small_share_of_rows() -> None:
    assert agreement.judge(measured(output(2, jumps=["TreeEnsembleRegressor"])), 0.001)[0] == "agrees_except"
    assert agreement.judge(measured(output(3, jumps=["TreeEnsembleRegressor"])), 0.001)[0] == "disagrees"
    assert agreement.judge(measured(output(1, jumps=["TreeEnsembleRegressor"])), 0.0)[0] == "disagrees"


def test_deviating_row_found_by_search_disagrees_for_continuous_output() -> None:
    assert agreement.judge(measured(output(1, origin="searched")), 0.001)[0] == "disagrees"


def test_search_results_at_jumps_are_reported_but_not_in_the_share() -> None:
    found = output(500, origin="searched", jumps=["Round"])
    verdict, reasons = agreement.judge(measured(found), 0.001)
    assert verdict == "agrees_except"
    assert "500 of 2000 rows, where Round jumps" in reasons[0]
    found.by_origin["test"] = measures(outside=2)
    assert agreement.judge(measured(found), 0.001)[0] == "disagrees"


def test_class_agreement_is_bounded_for_scores_without_a_label() -> None:
    scores = output(role="scores", has_classes=True)
    scores.by_origin["test"] = measures(labels_differ=4)
    (test, random) = agreement.bounds(measured(scores, output(role="values")))
    assert (test.output, test.origin, test.rows, test.agreeing) == ("y", "test", 1000, 996)
    assert random.agreeing == 1000


def test_label_with_continuous_scores_allows_no_exceptions() -> None:
    label = output(1, jumps=["ArgMax"], role="label", dtype="int64")
    scores = output(0, role="scores")
    assert agreement.judge(measured(label, scores), 0.001)[0] == "disagrees"


def test_label_that_often_differs_between_tied_scores_disagrees() -> None:
    found = output(role="label", dtype="string")
    for tied, verdict in ((200, "agrees"), (201, "disagrees")):
        found.by_origin["test"] = measures(labels_differ=tied, labels_tied=tied)
        assert agreement.judge(measured(found), agreement.MAX_AFFECTED)[0] == verdict


def test_different_shape_always_disagrees() -> None:
    one = output(jumps=["TopK"])
    one.by_origin["test"] = measures(outside=1, shape_differs=1)
    assert agreement.judge(measured(one), 0.001)[0] == "disagrees"


@pytest.mark.parametrize("origin", ["extreme", "infinity", "empty"])
def test_rows_that_depend_on_the_float_type_are_not_judged(origin) -> None:
    assert agreement.judge(measured(output(1000, origin=origin)), 0.001)[0] == "agrees"


def test_missing_values_accepted_by_the_native_model_are_judged() -> None:
    assert agreement.judge(measured(output(10, origin="nan")), 0.001)[0] == "disagrees"
    quantised = output(10, origin="nan", nan_open=["QuantizeLinear"])
    assert agreement.judge(measured(quantised), 0.001)[0] == "agrees"


def test_too_few_native_answers_disagree() -> None:
    silent = Measured({"random": Answered(1000, 0, 1000, 0)}, ["random: ValueError"], [], [], [output()])
    verdict, reasons = agreement.judge(silent, 0.001)
    assert verdict == "disagrees"
    assert any("refused 1000 of 1000" in reason for reason in reasons)
    assert any("at least 64" in reason for reason in reasons)


def test_runtime_failure_disagrees_if_the_native_model_answers() -> None:
    one = measured(output(), test=Answered(10, 9, 0, 1))
    assert agreement.judge(one, 0.001)[0] == "disagrees"


@pytest.mark.parametrize(("agreeing", "rows"), [(300, 300), (299, 300), (290, 300), (1, 300), (0, 300), (1024, 1024)])
def test_lower_bound_is_clopper_pearson(agreeing, rows) -> None:
    bound = agreement.lower_bound(agreeing, rows)
    if agreeing == rows:
        assert bound == pytest.approx(0.05 ** (1 / rows), abs=2e-9)
    elif agreeing == 0:
        assert bound == 0
    else:  # at the bound, at least this many agreeing rows have a probability of 5%
        tail = math.fsum(math.comb(rows, k) * bound**k * (1 - bound) ** (rows - k) for k in range(agreeing, rows + 1))
        assert tail == pytest.approx(0.05, abs=1e-5)


@pytest.mark.parametrize("counts", [{"rows": 10**15}, {"labels_differ": 1001}, {"labels_differ": -1}])
def test_impossible_counts_are_refused(counts: dict[str, int]) -> None:
    """The bound is a sum over rows: a malicious sandbox could make it run forever."""
    with pytest.raises(ValueError, match="0 to 1000000"):
        measures(**counts)


def test_tolerances_can_only_be_tightened() -> None:
    tight = ConversionOptions.from_json({"tolerances": {"float32": {"absolute": 0.0, "relative": 1e-6}}})
    assert tight.tolerances["float32"].relative == 1e-6
    assert tight.tolerances["float64"] == agreement.TOLERANCES["float64"]
    with pytest.raises(Invalid, match="only be tightened"):
        ConversionOptions.from_json({"tolerances": {"float32": {"absolute": 1.0, "relative": 1e-6}}})
    with pytest.raises(Invalid, match="only be tightened"):
        ConversionOptions.from_json({"most_affected": 0.5})
    with pytest.raises(Invalid, match="bfloat8"):
        ConversionOptions.from_json({"tolerances": {"bfloat8": {"absolute": 0.0, "relative": 0.0}}})


@pytest.mark.parametrize(
    "options",
    [{"opset": 99}, {"opset": "18"}, {"opset": True}, {"dtype": "int4"}, {"rows": 1}, {"colour": 1}, {"tolerances": 3}],
)
def test_invalid_options_are_refused_by_name(options) -> None:
    with pytest.raises(Invalid, match=next(iter(options))):
        ConversionOptions.from_json(options)


def test_published_certificate_schema_is_up_to_date() -> None:
    path = Path(certificate.__file__).with_name("certificate.schema.json")
    assert json.loads(path.read_text("utf-8")) == certificate.schema(), "run make generate"


def test_certificate_has_no_inputs_that_its_readers_refuse() -> None:
    """The converter's signature may come from a model's own code."""
    stated = {"name": "x", "dtype": "float32", "shape": [None, 2], "range": [0, 1], "more": 1}
    assert certify._input(stated) == certificate.Input("x", "float32", [None, 2], {"range": [0, 1]})
    with pytest.raises(ValueError, match="shape"):
        certify._input({**stated, "shape": [None, 1.5]})
