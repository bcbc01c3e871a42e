# The states of releases 0.6.0 to 0.8.0 have an empty resource of this provider. Terraform needs the provider to remove it.

# tflint-ignore: terraform_unused_declarations
provider "terraform" {
  alias = "separate_routes"
}
