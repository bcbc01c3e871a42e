"""Status, search, documents, files and proofs of registered assets."""
