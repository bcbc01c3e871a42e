"""The name of `python -m polyshare.page.runtime` up to release 0.4.0."""

from polyshare.page.runtime import main

if __name__ == "__main__":
    main()
