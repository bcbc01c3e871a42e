"""For the tests that run on Windows too."""

import sys

import pytest

posix_only = pytest.mark.skipif(sys.platform == "win32", reason="needs the links, modes or file names of POSIX")
