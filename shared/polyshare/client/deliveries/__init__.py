"""Writes and imports deliveries. A delivery is a folder that moves a model, with its proofs, to another registry."""
