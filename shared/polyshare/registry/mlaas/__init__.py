"""The REST API of the original platform. Its handlers are in `functions/mlaas`."""
