"""The handlers of the function hf."""
