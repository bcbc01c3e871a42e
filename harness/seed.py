"""The seed of generated test cases. `TEST_SEED` selects it; CI uses the default, and scheduled runs draw a new one."""

import os

SEED = int(os.environ.get("TEST_SEED") or 0)
