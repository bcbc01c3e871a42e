"""The methods of `Client`, in one class for each topic. A topic inherits from those whose methods it calls.

A method makes a single request, combines other methods, or calls a module such as `reading`, `proofs` or
`registration`. Methods import those three late, so that commands such as `polyshare list` start fast.
"""
