"""A generated program gets its own final answers, or a refusal whose advice leads to them. None gets wrong ones."""

from collections import Counter
from dataclasses import replace

import pytest

from polyshare.runner.hardware.model_folder import read_certificate
from tests.translation.programs import call_arguments, final_answers, later_rows
from tests.translation.programs.outcomes import Refusal, outcome

pytestmark = pytest.mark.slow


def faults_of(trainings, folder, counts, environment, program, ending, write, refusal):
    trained = trainings.train(environment, program(ending), folder, write=write)
    result, said = outcome(trainings, trained)
    counts[result] += 1
    if refusal is None or (result, said) == ("right", ""):
        return [] if (result, said) == ("right", "") else [f"{result}: {said}"]
    if result != "refused" or refusal.words not in said:
        return [f"{result}: {said}"]
    if refusal.program:
        trained = trainings.train(environment, program(refusal.program), folder, write=write)
    after = outcome(trainings, trained, advice=refusal)
    return [] if after == ("right", "") else [f"after the advice, {after}"]


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("rounds", [1, pytest.param(8, marks=pytest.mark.exhaustive)])
def test_steps_after_the_model(trainings, tmp_path, rounds):
    counts, faults = Counter(), []
    for name, *case, refusal in final_answers.cases(rounds):
        expected = refusal
        if final_answers.has_weak_evidence(name):
            expected = replace(refusal or Refusal("prepared=true"), parameters={"prepared": "true"})
        faults += [f"{name}: {fault}" for fault in faults_of(trainings, tmp_path, counts, *case, expected)]
    print(counts)
    assert not faults, "\n".join(faults)


@pytest.mark.in_ci("sklearn")
@pytest.mark.parametrize("environment", call_arguments.BY_ENVIRONMENT)
def test_arguments_of_fit_and_predict(trainings, tmp_path, environment):
    counts, faults = Counter(), []
    for name, (refusal, ending) in call_arguments.BY_ENVIRONMENT[environment].items():
        case = environment, call_arguments.program, ending, call_arguments.write_policies, refusal
        faults += [f"{name}: {fault}" for fault in faults_of(trainings, tmp_path, counts, *case)]
        answers = read_certificate(max(tmp_path.glob("translation-*/result/certificate.json"))).answers
        if not (answers.live or name in call_arguments.NOT_ASKED):
            faults.append(f"{name}: its live model was not compared")
    print(counts)
    assert not faults, "\n".join(faults)


@pytest.mark.parametrize("count", [6, pytest.param(80, marks=pytest.mark.exhaustive)])
def test_later_readings(trainings, tmp_path, count):
    counts, faults = Counter(), []
    for case in later_rows.cases(count):
        trained = trainings.train("sklearn", case.program(), tmp_path, write=case.write)
        result, said = outcome(trainings, trained, case.later()[:: -1 if case.is_reversed else 1])
        counts[result] += 1
        if result == "refused" and not (case.is_ordinary and not case.changed):
            rows, advice = case.after_advice(said)
            result, said = outcome(trainings, trained, rows, advice)
        if (result, said) != ("right", ""):
            faults.append(f"{case}: {result}: {said}")
    print(counts)
    assert not faults, "\n".join(faults)


@pytest.mark.in_ci("scaled log10")
@pytest.mark.parametrize("ending", ["logarithm", "log1p", "scaled log10"])
def test_logarithm_is_undone_if_many_rows_have_the_same_inputs(trainings, tmp_path, ending):
    program = final_answers.sklearn_program(ending)
    trained = trainings.train("sklearn", program, tmp_path, write=final_answers.write_ratings)
    assert outcome(trainings, trained) == ("right", "")


@pytest.mark.exhaustive
def test_power_of_unscaled_answers_is_a_missing_step(trainings, tmp_path):
    program = final_answers.sklearn_program("scaled log10").replace("df[['cost']]", "df[['cost']] / df[['b']].values")
    result, said = outcome(trainings, trainings.train("sklearn", program, tmp_path, write=final_answers.write_measures))
    assert (result, "undo a step on its target" in said) == ("refused", True)
