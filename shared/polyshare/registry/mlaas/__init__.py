"""The REST API of the original MLaaS platform, for its clients. The handlers are in `functions/mlaas`."""
