"""Takes advised commands out of real messages, and finds the messages in the source that advise one."""

import ast
import re
import shlex

from polyshare.cli import table

_COMMAND = rf"\b(?:polyshare (?:{'|'.join(table.PLACES)})|kubectl)\b"
_END = r"(?=[,;] | on your | with the | shows | lists|    |\.?$)"  # where our sentences go on after a command


def covers(*quotations):
    """Mark a test that runs the advice of the messages with these words. < and > mark a message's ends."""

    def mark(test):
        test.quotations = quotations
        return test

    return mark


def advised(message, **placeholders):
    """The words of each command in a message, with values for placeholders such as FILE."""
    commands = re.findall(rf"({_COMMAND}.*?){_END}", message, re.MULTILINE)
    assert commands, f"no command is advised: {message}"
    return [[str(placeholders.get(word, word)) for word in shlex.split(command)] for command in commands]


def advising_texts(path):
    """The texts of a module that advise a command. Docstrings don't count, nor does "see polyshare …"."""
    tree = ast.parse(path.read_text())
    docstrings = {node.value for node in ast.walk(tree) if isinstance(node, ast.Expr)}
    formatted = [node for node in ast.walk(tree) if isinstance(node, ast.JoinedStr)]
    parts = {part for node in formatted for part in node.values}
    texts = [
        "".join(part.value if isinstance(part, ast.Constant) else "…" for part in node.values) for node in formatted
    ]
    for node in ast.walk(tree):
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in docstrings | parts:
            texts.append(node.value)
    return [text for text in texts if re.search(f"(?<!see ){_COMMAND}", text)]
