# The states of releases 0.5.0 to 0.8.0 have an empty resource of one of these providers. Terraform needs the provider to remove it.

# tflint-ignore: terraform_unused_declarations
provider "terraform" {
  alias = "format_5"
}

# tflint-ignore: terraform_unused_declarations
provider "terraform" {
  alias = "format_6"
}

# tflint-ignore: terraform_unused_declarations
provider "terraform" {
  alias = "format_7"
}

# tflint-ignore: terraform_unused_declarations
provider "terraform" {
  alias = "format_8"
}
