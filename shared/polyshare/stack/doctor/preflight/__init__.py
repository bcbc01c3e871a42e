"""`polyshare doctor --cluster` before the first apply: tests the requirements, and derives Terraform's variables."""
