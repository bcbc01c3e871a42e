"""The translator of JAX and Flax."""
