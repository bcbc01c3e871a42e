"""The registry: records assets, stores their files, queues their jobs, and proves all this on the ledger.

This part runs in the functions, on Knative or together in one process. The handlers in the repository's folder
functions/ and the package `page` belong to it, and may import all its modules.

`web` receives a request, and a handler calls one of the `operations`. An operation is a plain function. It reaches
everything outside the process through the interfaces in `ports`, which it gets in one value (`context`). `bootstrap`
builds the adapters from the `settings`: the `catalogue` for SQL, the `store` for files, the `ledger`, and `auth` for
tokens. `huggingface` and `mlaas` offer the APIs of other platforms.

Read these first: ports.py, operations/registration/register.py and operations/rule.py.

The stack and the command line import the four modules in this folder, and the names that `catalogue`, `store`,
`ledger`, `operations`, `web` and `format_1` export.
"""
