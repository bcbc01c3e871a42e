"""The parts that all translators share."""
