"""Writes the TF-IDF weights of free text as nodes of standalone.onnx, as in polyshare.toolkit.data.cells.prose."""

from __future__ import annotations

from polyshare.toolkit.data.cells import prose
from polyshare.toolkit.data.raw_columns import RawColumn
from polyshare.toolkit.programs.gate.standalone import characters
from polyshare.toolkit.programs.gate.standalone.graph import Value, containing, literal, one_of
from polyshare.toolkit.programs.onnx_files import strings

_SPACED = one_of(rf"[^\P{kind}{prose.UNSPACED}]" for kind in "LMN")  # a letter, a mark or a number
_WORD = f"[{prose.UNSPACED}]|{_SPACED}+"
_TINY = 1e-300  # instead of the length 0


def features_of(cells: Value, column: RawColumn) -> Value:
    """The weight of each known word [rows, words]."""
    graph = cells.graph
    known = [feature["word"] for feature in column.features]
    text = _in_lower_case(cells, "".join(known))
    graph.flag(text.matches(containing(characters.unmerged("".join(known)))))
    tokens = Value(graph, strings.split(graph, text.name, tokenexp=_WORD))
    positions = tokens.looked_up({word: at for at, word in enumerate(known)}, len(known))

    size = cells.apply("Shape").apply("Concat", graph.exact([len(known) + 1]), axis=0)  # with the unknown words
    zeros = graph.value(0).apply("Expand", size)
    ones = graph.value(1).apply("Expand", positions.apply("Shape"))
    by_word = zeros.apply("ScatterElements", positions, ones, axis=1, reduction="add")
    counts = by_word.apply("GatherElements", positions, axis=1)  # of each token's word
    idf = graph.value([*(feature["idf"] for feature in column.features), 0]).apply("Gather", positions)
    weights = (counts.apply("Log") + 1) * idf
    length = (weights * weights / counts).by_row("ReduceSum").apply("Sqrt").apply("Max", _TINY)
    placed = zeros.apply("ScatterElements", positions, weights / length.column(), axis=1)
    return placed.apply("Slice", graph.exact([0]), graph.exact([-1]), graph.exact([1]))


def _in_lower_case(cells: Value, known: str) -> Value:
    """The texts in lower case.

    Only the locale C exists on every system, and it knows only ASCII. So other characters are looked up in a table.
    """
    graph = cells.graph
    changed = _spellings(set(known))
    is_affected = cells.matches(containing(f"[{literal(''.join(changed))}]"))
    pieces = strings.split(graph, is_affected.choose(cells, "").name, separators=[""])  # slow for each character
    respelled = Value(graph, strings.joined(graph, strings.replaced(graph, pieces, changed)))
    return is_affected.choose(respelled, cells).apply("StringNormalizer", case_change_action="LOWER", locale="C")


def _spellings(alphabet: set[str]) -> dict[str, str]:
    """The spelling of each character whose change can matter to the known words."""
    found = {}
    for character in characters.changing():
        spelling = prose.spelled(character)
        stays_space = spelling.isspace() and not character.isalnum()
        stays_unknown = spelling.isalpha() and character.isalpha() and alphabet.isdisjoint(spelling)
        if spelling != character and not (stays_space or stays_unknown):
            found[character] = spelling
    return found
