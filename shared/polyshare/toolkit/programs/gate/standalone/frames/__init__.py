"""The standalone file of a model for images. It takes one decoded frame of any size.

`steps` and `resizing` write an image's steps as a graph. `model` adds the label or, with `objects`, the boxes or
the mask. Then `comparison` checks the file.
"""
