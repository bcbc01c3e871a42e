"""Reads the backups that earlier releases wrote. `folder/migration.py` and `upgrade.py` convert whole data folders."""
