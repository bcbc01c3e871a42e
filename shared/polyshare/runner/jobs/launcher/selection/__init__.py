"""Chooses the files of the working folder that belong to the model. Start with `choice`."""
