"""Writes a *blueprint*: the code and constants that rebuild a PyTorch module whose program saved only its weights.

This runs after the program's end. Scripts train when they are imported, and change their modules after constructing
them. So a class's name and arguments would not be enough. But any variable can hold the dataset, and the model's
readers get the blueprint. So it gets as few values as possible:

1. `draft` writes the module's code, and withholds the values of its variables.
2. `probing` runs the draft, and adds one value after another until it answers like the module.
3. `constants` has the list of values that may leave the job. With any other value, there is no blueprint.

`document` is the entry point, and polyshare.toolkit.pickles.blueprint has the format.
"""
