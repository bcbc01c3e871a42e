"""Registration of datasets, models and translations."""
