"""The registry's emulation of the Hugging Face Hub.

The function `hf` offers the Hub's API to the Hub's own clients: see `function`, `handlers`, `bodies` and `operations`.
The support for registering hf://ORG/NAME from the real Hub is in `polyshare.client.integrations.huggingface`.
"""
