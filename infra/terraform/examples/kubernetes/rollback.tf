# The modules of earlier releases would undo the upgrade of Knative and the servers, and then fail at the database.
# They lack this provider, so Terraform stops before its first change, and prints the name of this resource.
# Each format needs a new name for both.
provider "terraform" {
  alias = "format_9"
}

resource "terraform_data" "to_roll_back_keep_the_newer_modules_of_format_9_and_read_docs_upgrade_md" {
  provider = terraform.format_9
}

moved {
  from = terraform_data.to_roll_back_keep_the_newer_modules_and_read_docs_upgrade_md
  to   = terraform_data.to_roll_back_keep_the_newer_modules_of_format_6_and_read_docs_upgrade_md
}

moved {
  from = terraform_data.to_roll_back_keep_the_newer_modules_of_format_6_and_read_docs_upgrade_md
  to   = terraform_data.to_roll_back_keep_the_newer_modules_of_format_7_and_read_docs_upgrade_md
}

moved {
  from = terraform_data.to_roll_back_keep_the_newer_modules_of_format_7_and_read_docs_upgrade_md
  to   = terraform_data.to_roll_back_keep_the_newer_modules_of_format_8_and_read_docs_upgrade_md
}

moved {
  from = terraform_data.to_roll_back_keep_the_newer_modules_of_format_8_and_read_docs_upgrade_md
  to   = terraform_data.to_roll_back_keep_the_newer_modules_of_format_9_and_read_docs_upgrade_md
}
