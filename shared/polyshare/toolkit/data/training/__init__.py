"""What only trainers do: choose the files, the target and the features of a dataset."""
