"""What callers see of evaluations, leaderboards, grants to evaluate, and the requirements of aliases."""
