"""The registry's use cases, as plain functions of their ports and input. Here: access and the journal."""
