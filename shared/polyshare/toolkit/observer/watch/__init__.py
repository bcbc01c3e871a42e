"""The first phase, inside the program. It never raises into it, draws no random number and changes no saved file."""
