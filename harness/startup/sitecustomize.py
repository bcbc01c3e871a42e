"""Shortens the start of the Python processes that tests run, also those of earlier releases. Sandboxes don't get it.

CI's demo runs without this module.
"""

import atexit
import gc
import sys
from types import SimpleNamespace

gc.set_threshold(50_000)
atexit.register(gc.freeze)

# web3 imports these for files of BLS keys, which polyshare never reads. They compute tables for over a second.
sys.modules["py_ecc.bls"] = SimpleNamespace(G2ProofOfPossession=None)
sys.modules["py_ecc.bls12_381"] = SimpleNamespace(curve_order=0)
