"""The program that starts a user's code inside the sandbox. It is copied there, and uses only the standard library."""
