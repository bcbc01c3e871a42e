"""The translator of scikit-learn. The translator of boosted trees builds on it."""
