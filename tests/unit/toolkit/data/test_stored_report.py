"""The stored reports of released trainers stay readable."""

from polyshare.core.earlier.reports import scored_on
from polyshare.toolkit.data.report import Line, ReadingReport, Topic
from polyshare.toolkit.reports import StoredReport

STORED = """\
rows: 1,200 train, 300 test
target: column 'late'; classification with 2 classes
left out: column 'warning: high' has no values
validation: 5 folds of the training rows; the model learnt from all rows
score: accuracy 0.9 on 1,200 validation rows; the baseline is the most frequent class
score: accuracy 0.8 on 300 test rows; the baseline is the most frequent class
warning: 3 rows repeat: see line 7"""


def test_report_is_written_in_the_stored_form_and_order():
    report = ReadingReport()
    report.warn("3 rows repeat: see line 7")
    for line in StoredReport(STORED).without(Topic.WARNING):
        report.add(Topic(line.topic), line.text)
    assert report.text() == STORED.splitlines()


def test_stored_report_gives_its_parts():
    report = StoredReport(STORED)
    assert report.texts(Topic.WARNING) == ["3 rows repeat: see line 7"]
    assert report.score_meanings() == ["the baseline is the most frequent class"]
    assert scored_on(report) == "test: the 300 rows of the test files; validation: 5 folds of the training rows"
    assert [line.topic for line in report.choice_of_rows()] == ["rows", "target", "validation"]


def test_report_without_held_out_rows_names_none():
    assert scored_on(StoredReport("rows: 9 train\nvalidation: none; there are too few rows")) == ""


def test_own_code_may_write_other_lines():
    report = StoredReport("epochs: 3\nall done")
    assert report.lines == [Line("epochs", "3"), Line("all done", "")]
    assert report.choice_of_rows() == []
