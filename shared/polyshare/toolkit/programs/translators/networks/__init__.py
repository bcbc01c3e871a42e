"""The parts that the translators of neural networks share."""
