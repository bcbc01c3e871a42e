"""The observer's first phase, which runs inside a user's training program and notes its models and their inputs.

It never raises an error into the program, draws no random number, and changes no saved file.
"""
