"""The steps that only a training needs: it chooses the files, the target, the features and the validation rows."""
