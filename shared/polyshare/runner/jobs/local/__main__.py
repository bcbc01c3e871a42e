"""Starts the daemon of the local runner."""

from polyshare.runner.jobs.local.daemon import main

if __name__ == "__main__":
    main()
