"""Makes a network that uses a *half type* (float16 or bfloat16) compute in float32. This is called *widening*.

A device computes in float32, and two runtimes never round a half type alike. So a translator converts and runs the
widened network, and the translation must agree with it within float32's tolerance. During the training, the observer
runs the network both ways, and so measures the network's own rounding errors.
"""

# For each half type: the binary digits of its numbers, and the exponent below which they lose digits.
HALF_TYPES = {"bfloat16": (8, -125), "float16": (11, -13)}
