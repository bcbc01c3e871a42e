"""Gets an asset's files after checking its document against the ledger."""
