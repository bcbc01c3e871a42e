"""Advice that depends on the user's machine: on its shell, its system, and the way polyshare was installed."""
