"""polyshare.core.domain.decoding: types used for the first time by several threads at once."""

from __future__ import annotations

import subprocess
import sys

PROGRAM = """
import sys, threading
from msgspec import Struct, ValidationError
import polyshare.core.api, polyshare.registry.catalogue.assets, polyshare.registry.catalogue.jobs
from polyshare.core.domain.decoding import convert

def use(kind):
    barrier.wait()
    try:
        convert(dict.fromkeys(kind.__struct_fields__), kind)
    except ValidationError:
        pass

sys.setswitchinterval(1e-6)
for kind in reversed(Struct.__subclasses__()):  # the ones that contain others come first
    barrier = threading.Barrier(4)
    threads = [threading.Thread(target=use, args=[kind]) for _ in range(4)]
    for thread in threads: thread.start()
    for thread in threads: thread.join()
"""


def test_threads_can_use_a_type_for_the_first_time_together() -> None:
    subprocess.run([sys.executable, "-c", PROGRAM], timeout=60, check=True)
