"""Changes after a registration: readers, aliases, attestations, recalls and erasures. It also manages tokens and roles.

`reach` decides which assets a revocation or an erasure takes. A shared alias is a mark on the grant of its version, and
`reader_transfer` copies the marked grants at each move. So the rule of access knows no aliases.
"""
