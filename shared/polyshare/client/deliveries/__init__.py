"""Write a delivery to a folder or as an OCI image, and import one."""
