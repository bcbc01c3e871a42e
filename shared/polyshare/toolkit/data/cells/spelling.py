"""Patterns of numbers by their decimal mark. They also work in JavaScript, where the page uses them."""

_NUMBER = (
    r"^[-+]?(?:(?:\d+|[1-9]\d{0,2}(?:[G '’]\d{3})+|[1-9]\d?(?:[G]\d\d)+[G]\d{3})(?:[D]\d*)?|[D]\d+)(?:e[-+]?\d+)?$"
)
BY_MARK = {mark: _NUMBER.replace("D", mark).replace("G", other) for mark, other in (".,", ",.")}
