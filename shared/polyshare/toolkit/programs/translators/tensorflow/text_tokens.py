"""Finds the tokens of Keras's TextVectorization with operators of ONNX.

Opset 18 can't change or join texts. So each character becomes a number, and the graph walks through two tries: one
leads from characters to the vocabulary's words, and the other from words to its n-grams.
"""

from __future__ import annotations

import string
from collections.abc import Iterable, Sequence
from typing import Any

import onnx
import onnx.parser
import tensorflow as tf
from onnx import TensorProto, helper

from polyshare.toolkit.programs.translators.tensorflow import onnx_nodes

# Special codes, which are the same for characters, words and n-grams. _NOTHING is padding, the gap between words, and
# the root of a trie.
_NOTHING, _UNKNOWN = 0, 1
_STRIPPED = 2  # a character that the standardisation removes

# Reads one character of each row. `finished` is the word that ends before it, if any.
_STEP = """
step (int64[?] state, int64[?] character) => (int64[?] next, int64[?] finished)
<int64 nothing = {%(nothing)d}, int64 stripped = {%(stripped)d}, int64 alphabet = {%(alphabet)d}>
{
    row = Mul(state, alphabet)
    edge = Add(row, character)
    child = ai.onnx.ml.LabelEncoder(edge)
    is_stripped = Equal(character, stripped)
    longer = Where(is_stripped, state, child)
    is_gap = Equal(character, nothing)
    next = Where(is_gap, nothing, longer)
    finished = Where(is_gap, state, nothing)
}
"""


def numbers(texts: Any, vocabulary: Sequence[str], config: dict[str, Any]) -> Any:
    """The tokens of texts [rows] as [rows, tokens], for a layer with this configuration.

    0 is padding, 1 is an unknown token, and the `vocabulary` starts at 2.
    """
    by_character = config["split"] == "character"
    grams = [_parts(token, by_character=by_character) for token in vocabulary]
    known = sorted({word for gram in grams for word in gram})
    alphabet = {one: number for number, one in enumerate(sorted(set("".join(known))), _STRIPPED + 1)}
    characters = _characters(texts, alphabet, config)
    if by_character:
        words = characters * tf.cast(tf.not_equal(characters, _STRIPPED), tf.int64)
        codes = alphabet
    else:
        trie = _Trie(max(alphabet.values()) + 1)
        codes = {word: trie.add(alphabet[one] for one in word) for word in known}
        words = _words(characters, trie)
    coded = [[codes[word] for word in gram] for gram in grams]
    return _without_gaps(_grams(_without_gaps(words), coded, _widths(config["ngrams"])))


class _Trie:
    """Numbers sequences of symbols, which are below `alphabet`. The key of an edge is parent × alphabet + symbol."""

    def __init__(self, alphabet: int) -> None:
        self.alphabet = alphabet
        self.edges: dict[int, int] = {}

    def add(self, symbols: Iterable[int]) -> int:
        node = _NOTHING
        for symbol in symbols:
            node = self.edges.setdefault(node * self.alphabet + symbol, _UNKNOWN + 1 + len(self.edges))
        return node


def _parts(token: str, *, by_character: bool) -> list[str]:
    """The words or characters of an n-gram; none if no text can have this token."""
    parts = list(token[::2]) if by_character else list(filter(None, token.split(" ")))
    return parts if " ".join(parts) == token else []


def _widths(ngrams: int | Sequence[int] | None) -> Sequence[int]:
    if isinstance(ngrams, int):
        return range(1, ngrams + 1)
    return ngrams or [1]


def _characters(texts: Any, alphabet: dict[str, int], config: dict[str, Any]) -> Any:
    """The standardised characters [rows, length], with a gap at the end. Keras changes and splits only at ASCII."""
    codes = {**alphabet, "": _NOTHING}
    standardize = config["standardize"] or ""
    if "lower" in standardize:
        codes |= {one: alphabet.get(one.lower(), _UNKNOWN) for one in string.ascii_uppercase}
    if "strip_punctuation" in standardize:
        codes |= dict.fromkeys(string.punctuation, _STRIPPED)
    if config["split"] == "whitespace":
        codes |= dict.fromkeys(string.whitespace, _NOTHING)
    split = onnx_nodes.operator(
        "Tokenizer", domain=onnx_nodes.MICROSOFT, mark=0, mincharnum=1, pad_value="", separators=[""]
    )
    pieces = onnx_nodes.apply(split, [texts], tf.string, [None, None])
    # onnx 1.23.2 knows no type of a Tokenizer's output, and crashes without one.
    typed = onnx_nodes.apply(onnx_nodes.operator("Cast", to=TensorProto.STRING), [pieces], tf.string, pieces.shape)
    return padded(onnx_nodes.looked_up(typed, codes, _UNKNOWN), 1)


def _words(characters: Any, trie: _Trie) -> Any:
    """The node of each word, at the position of the gap after it."""
    body = onnx.parser.parse_graph(_STEP % {"nothing": _NOTHING, "stripped": _STRIPPED, "alphabet": trie.alphabet})
    lookup = next(node for node in body.node if node.op_type == "LabelEncoder")
    lookup.attribute.extend(onnx_nodes.table(trie.edges, _UNKNOWN).attribute)
    scan = helper.make_node("Scan", [], ["last"], body=body, num_scan_inputs=1)
    roots = tf.zeros(tf.shape(characters)[:1], tf.int64)
    return tf.transpose(onnx_nodes.apply(scan, [roots, tf.transpose(characters)], tf.int64, [None, None]))


def _grams(words: Any, grams: list[list[int]], widths: Sequence[int]) -> Any:
    """The number of the n-gram that starts at each word, for one width after another."""
    trie = _Trie(max(word for gram in grams for word in gram) + 1)
    by_node = {trie.add(gram): number for number, gram in enumerate(grams, _UNKNOWN + 1)}
    last = padded(words, 1)  # the last word of each n-gram
    nodes = tf.zeros_like(last)
    by_width = {}
    for width in range(1, max(widths) + 1):
        nodes = onnx_nodes.looked_up(nodes * trie.alphabet + last, trie.edges, _UNKNOWN)
        by_width[width] = onnx_nodes.looked_up(nodes, by_node, _UNKNOWN) * _presence(last)
        last = padded(last, 1)[:, 1:]
    return tf.concat([by_width[width] for width in widths], axis=1)


def _without_gaps(codes: Any) -> Any:
    """Move the codes of each row to its start. The result is as wide as the longest row."""
    present = _presence(codes)
    positions = tf.cumsum(present, axis=1) * present  # all gaps go to a first column
    longest = tf.reduce_max(tf.cast(positions, tf.int32))
    return onnx_nodes.scattered(codes, positions, longest + 1)[:, 1:]


def _presence(codes: Any) -> Any:
    return tf.cast(tf.not_equal(codes, _NOTHING), tf.int64)


def padded(codes: Any, count: int) -> Any:
    """The rows with `count` zeros at their ends."""
    return tf.concat([codes, tf.zeros([tf.shape(codes)[0], count], tf.int64)], axis=1)
