"""The registry as a Hugging Face Hub. `web.hub` has the handlers."""
