"""The steps of a registration: from a request or an inbox folder to a record on the ledger."""
