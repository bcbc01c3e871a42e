"""The parts of a proof: block headers, tries and signed checkpoints."""
