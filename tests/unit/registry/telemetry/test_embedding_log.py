"""A program that embeds a function keeps its own log."""

import subprocess
import sys

PROGRAM = """
import logging
from polyshare.registry import bootstrap
from polyshare.errors import Misconfigured
logging.basicConfig()
own = list(logging.getLogger().handlers)
try:
    bootstrap.ports()
except Misconfigured:  # there are no settings
    pass
print(logging.getLogger().handlers == own)
"""


def test_handlers_of_the_embedding_program_stay():
    done = subprocess.run([sys.executable, "-c", PROGRAM], env={}, capture_output=True, text=True, check=True)
    assert done.stdout == "True\n"
