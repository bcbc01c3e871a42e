"""Verification."""

from polyshare.verify.checks.asset import Check as Check
from polyshare.verify.checks.asset import LocalFiles as LocalFiles
from polyshare.verify.checks.asset import Outcome as Outcome
from polyshare.verify.checks.asset import ProofSource as ProofSource
from polyshare.verify.checks.asset import Report as Report
from polyshare.verify.checks.asset import node_source as node_source
from polyshare.verify.checks.asset import prove_with as prove_with
from polyshare.verify.checks.asset import verify as verify
from polyshare.verify.checks.asset import verify_document as verify_document
