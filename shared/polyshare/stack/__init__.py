"""The stack: runs a registry, and keeps it healthy.

This part runs on the operator's Linux machine. `embedded` starts all services of a registry there, under `supervision`:
the functions, the object store (`seaweedfs`), the chain (`ledger`) and the local runner. They keep their state in one
data `folder`. `backup` copies and restores that state, and `upgrade` converts a folder that `up` can't migrate.
`doctor` diagnoses a machine or a cluster. Terraform, in the repository's folder infra/, installs a registry on a
cluster.

Read these first: folder/layout.py, embedded/up.py and embedded/parts.py.

The command line imports `upgrade`, and the names that `embedded`, `folder`, `backup`, `doctor` and `ledger` export.
"""
