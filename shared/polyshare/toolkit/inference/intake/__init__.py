"""The one step from a caller's object to a typed input. Types and names decide, and never what the values look like.

`named.take` starts the step. It passes the containers without names to `unnamed`.
"""
