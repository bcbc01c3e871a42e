"""Models on real texts, made as their users make them."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

from harness.translation.declared import Models
from harness.translation.models.real_data import texts
from harness.translation.models.real_tables import finish, new

MODELS = Models("real_texts", "uv:translator-boosting", {"real": {}})
add = MODELS.add

EUROPE = ("de", "fr", "es", "pl", "cs", "sv", "tr")
LOGISTIC = "linear_model.LogisticRegression"


def _tfidf(**parameters: Any) -> Any:
    return new("feature_extraction.text.TfidfVectorizer", **parameters)


def _count(**parameters: Any) -> Any:
    return new("feature_extraction.text.CountVectorizer", **parameters)


# By name: the languages, and the steps. One language: which part of Django is a message from? Several: which language?
PIPELINES: dict[str, tuple[tuple[str, ...], Callable[[], list[Any]]]] = {
    "german": (("de",), lambda: [_tfidf(), new(LOGISTIC)]),
    "french_pairs": (("fr",), lambda: [_tfidf(ngram_range=(1, 2), min_df=2), new("svm.LinearSVC")]),
    "russian": (("ru",), lambda: [_tfidf(sublinear_tf=True), new("linear_model.SGDClassifier", random_state=0)]),
    "greek": (("el",), lambda: [_tfidf(), new("naive_bayes.ComplementNB")]),
    "turkish": (("tr",), lambda: [_count(), new("naive_bayes.MultinomialNB")]),
    "english_stop_words": (("en_GB",), lambda: [_tfidf(stop_words="english", ngram_range=(1, 2)), new(LOGISTIC)]),
    "spanish_without_accents": (("es",), lambda: [_tfidf(strip_accents="unicode"), new(LOGISTIC)]),
    "french_ascii": (
        ("fr",),
        lambda: [_tfidf(strip_accents="ascii", binary=True), new("linear_model.RidgeClassifier")],
    ),
    "polish_long_words": (("pl",), lambda: [_tfidf(token_pattern=r"(?u)\b[^\d\W]{3,}\b"), new(LOGISTIC)]),
    "french_letters": (
        ("fr",),
        lambda: [_tfidf(token_pattern=r"(?u)\b[a-zà-ÿ]+\b", ngram_range=(1, 2)), new(LOGISTIC)],
    ),
    "french_hyphens": (("fr",), lambda: [_tfidf(token_pattern=r"(?u)\b[\w'’-]+\b"), new("naive_bayes.ComplementNB")]),
    "german_any_word": (("de",), lambda: [_count(token_pattern=r"\w+", max_features=300), new(LOGISTIC)]),
    "german_case": (("de",), lambda: [_tfidf(lowercase=False, token_pattern=r"[^\s]+"), new(LOGISTIC)]),
    "languages": (EUROPE, lambda: [_tfidf(analyzer="char", ngram_range=(1, 3), max_features=2000), new(LOGISTIC)]),
    "languages_in_words": (
        (*EUROPE, "ru", "uk", "el"),
        lambda: [_tfidf(analyzer="char_wb", ngram_range=(2, 4), max_features=3000), new("naive_bayes.MultinomialNB")],
    ),
    "scripts": (
        ("ja", "ko", "zh_Hans", "ar", "he", "hi"),
        lambda: [_count(analyzer="char", min_df=3), new("ensemble.RandomForestClassifier", 30, random_state=0)],
    ),
    "topics": (("sv",), lambda: [_tfidf(), new("decomposition.TruncatedSVD", 20, random_state=0), new("svm.SVC")]),
    "counted_first": (
        ("cs",),
        lambda: [_count(), new("feature_extraction.text.TfidfTransformer"), new("naive_bayes.BernoulliNB")],
    ),
    "boosted": (("es",), lambda: [_tfidf(min_df=3), new("xgboost.XGBClassifier", n_estimators=20, n_jobs=1)]),
    "clusters": (("it",), lambda: [_tfidf(max_features=500), new("cluster.KMeans", 5, random_state=0)]),
}
REFUSED = {
    "hashed": (
        lambda: [new("feature_extraction.text.HashingVectorizer", n_features=1024), new(LOGISTIC)],
        r"HashingVectorizer has no vocabulary.*use TfidfVectorizer",
    ),
    "own_function": (
        lambda: [_tfidf(tokenizer=str.split, token_pattern=None), new(LOGISTIC)],
        r"Python function \(tokenizer\)",
    ),
}


def _declare(name: str, languages: tuple[str, ...], steps: Callable[[], list[Any]], refused: str | None = None) -> None:
    @add("real", name=f"text_{name}", refused=refused)
    def train(folder: Path) -> None:
        known, fresh, labels = texts(*languages)
        numbers = sorted(set(labels))
        coded = [numbers.index(one) for one in labels] if "boosted" in name else labels
        finish(folder, new("pipeline.make_pipeline", *steps()).fit(known, coded), fresh)


for _name, (_languages, _steps) in PIPELINES.items():
    _declare(_name, _languages, _steps)
for _name, (_steps, _refused) in REFUSED.items():
    _declare(_name, ("de",), _steps, _refused)


if __name__ == "__main__":
    MODELS.main()
