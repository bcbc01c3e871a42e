"""The interfaces of other registries: the Hugging Face Hub and MLaaS."""
