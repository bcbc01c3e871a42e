"""The object store.

`s3`, `azure` and `google` are the adapters of the services. `staging` checks the uploads where a service can't, and
`probe` finds out what a service can do.
"""
