"""Files on this machine: finding, hashing, packing, and writing secrets."""
