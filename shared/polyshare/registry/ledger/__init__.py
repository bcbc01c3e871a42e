"""Reading, writing and deploying the contracts through a node, and the keys for that."""
