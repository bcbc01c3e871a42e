"""`polyshare doctor --cluster` before `terraform apply`: tests the requirements, and derives Terraform's variables."""
