"""The parts that the trainers of several frameworks share."""
