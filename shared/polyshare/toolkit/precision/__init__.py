"""Makes a network of half precision compute in float32, for the observer and for the translators.

A device computes in float32, and two runtimes never round a half type alike. So a translator converts and runs the
*widened* network, and the gate holds the two to float32's tolerance. The observer runs the live network both ways, and
so measures its own rounding.
"""

# For each half type: the binary digits of its numbers, and the exponent below which they lose digits.
HALF_TYPES = {"bfloat16": (8, -125), "float16": (11, -13)}
