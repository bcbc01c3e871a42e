"""Starting, serving, saving and stopping a registry on one machine."""
