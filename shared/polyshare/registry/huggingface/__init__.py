"""The Hugging Face Hub.

The function `hf` offers the Hub's API to the Hub's own clients: see `function`, `handlers`, `bodies` and `operations`.
`origin` downloads a repository from the real Hub, for a registration of hf://ORG/NAME.
"""
