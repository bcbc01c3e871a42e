"""The verifier: checks files against the ledger, without trusting the registry or whoever sent the files.

    from polyshare.verify import verify

    report = verify(Path("forest"), profile=Profile.read())

This part runs anywhere, even without a network. The client calls it after each download, and the registry calls it when
it imports a delivery. `javascript` has a second implementation for browsers and devices, and shared test vectors keep
the two equal.

`document` reads polyshare.json, the description that accompanies an asset's files. `ledger` defines the records on the
ledger, and the proofs that they are there. `checks` compares the files, the document and the proof, and writes the
report.

Read these first: checks/asset.py, checks/steps.py and ledger/record.py.

This module exports the documented names. Other parts also import from `document`, `checks` and `ledger`.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.verify.checks.asset import node_source, prove_with, verify, verify_document
    from polyshare.verify.checks.local_files import LocalFiles
    from polyshare.verify.checks.proof import ProofSource
    from polyshare.verify.checks.report import Check, Outcome, Report
else:
    __getattr__, __dir__ = import_on_use(__file__)
