"""Deliveries move a model to another registry, with its translation and its evidence.

At the origin, `making` writes one. At the receiver, `origins` has the trusted origins and their recalls, and
`importing` verifies a delivery and declares its two assets. `registration.received` completes their registrations.

The receiver registers an imported model, and a translation without a job, whose uploaded files become its result. An
import thus needs no runner and no environment, which a site without a network may lack. A recall needs only the
origin's ledger, so it also works for erased assets. The receiver turns it into an ordinary revocation, which every
interface obeys already.
"""
