"""`python -m polyshare.sandbox` fails, with the commands that fix it, if no job can run on this machine."""

import sys

from polyshare.errors import Unavailable
from polyshare.runner.sandbox import choose_sandbox

if __name__ == "__main__":
    try:
        choose_sandbox("uv:", trusted=True)
    except Unavailable as error:
        sys.exit(error.message.replace(":  ", ":\n\n  "))
