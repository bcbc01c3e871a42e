"""The second phase: do our reader and the observed steps turn registered data into the inputs that a model got?"""
