# The modules of earlier releases would downgrade Knative, and then wait for a migration that refuses the database.
# They lack this provider, so Terraform stops before its first change, and prints the name of this resource.
provider "terraform" {
  alias = "format_5"
}

resource "terraform_data" "to_roll_back_keep_the_newer_modules_and_read_docs_upgrade_md" {
  provider = terraform.format_5
}
