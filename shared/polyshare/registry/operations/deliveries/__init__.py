"""Deliveries move a model to another registry, with its translation and its evidence.

At the origin, `making` writes one. At the receiver, `origins` has the trusted origins and their recalls, and
`importing` verifies a delivery and declares its two assets. `registration.received` completes their registrations.
"""
