"""Other tools and formats, a folder for each. They don't import each other.

Of the core, only `Client` and the table of commands use this package. `origins` downloads the files at a URL for a
registration, with the integration that the URL names.
"""
