"""The marker `in_ci`, which names the cases of a test that CI runs. The test's other cases are exhaustive.

`@pytest.mark.in_ci("cycle", "deep")` selects the cases whose ids contain one of these texts.
"""

import pytest


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem():
    collected = yield
    is_test_function = isinstance(collected, list) and collected
    if is_test_function and (marker := collected[0].get_closest_marker("in_ci")):
        _mark_variants(collected, marker.args)
    return collected


def _mark_variants(cases, texts):
    for text in texts:
        if not any(text in case.callspec.id for case in cases):
            pytest.fail(f"in_ci: {cases[0].originalname} has no case with {text!r} in its id", pytrace=False)
    for case in cases:
        if not any(text in case.callspec.id for text in texts):
            case.add_marker(pytest.mark.exhaustive)
