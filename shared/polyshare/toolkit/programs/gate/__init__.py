"""The gate: checks an ONNX file, compares its answers with those of the native model, and evaluates it."""
