"""Runs code in a new process, under a cap on its memory."""

import subprocess
import sys

_CAP = """
import re, resource
used = int(re.search(r"VmData:\\s+(\\d+)", open("/proc/self/status").read())[1]) * 1024
resource.setrlimit(resource.RLIMIT_DATA, (used + 48 * 1024**2,) * 2)
resource.setrlimit(resource.RLIMIT_CPU, (20, 20))
"""


def last_line_under_cap(imports, code):
    """The last line of the output or of the traceback. `code` gets 48 MiB more than its `imports` need."""
    done = subprocess.run([sys.executable, "-c", imports + _CAP + code], capture_output=True, text=True)
    return (done.stdout + done.stderr).strip().rpartition("\n")[2]
