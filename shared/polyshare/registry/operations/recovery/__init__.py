"""Finishes or repairs the work that a crash, a lost event or a lost database left behind."""
