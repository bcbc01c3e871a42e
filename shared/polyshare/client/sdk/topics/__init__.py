"""The methods of `Client`, in one class for each topic. Each topic inherits only from `Session`.

A method makes a single request, combines other methods, or calls a package such as `fetching`, `proofs` or
`registration`. It imports that package late, so that commands such as `polyshare list` start fast.
"""
