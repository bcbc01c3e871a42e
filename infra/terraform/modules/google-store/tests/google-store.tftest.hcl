mock_provider "google" {
  override_during = plan

  mock_data "google_storage_project_service_account" {
    defaults = { member = "serviceAccount:service-1@gs-project-accounts.iam.gserviceaccount.com" }
  }
}

override_resource {
  target          = google_service_account.this
  override_during = plan
  values = {
    project = "project"
    name    = "projects/project/serviceAccounts/acme-models@project.iam.gserviceaccount.com"
    email   = "acme-models@project.iam.gserviceaccount.com"
    member  = "serviceAccount:acme-models@project.iam.gserviceaccount.com"
  }
}

override_resource {
  target          = google_service_account.push
  override_during = plan
  values = {
    name  = "projects/project/serviceAccounts/acme-models-push@project.iam.gserviceaccount.com"
    email = "acme-models-push@project.iam.gserviceaccount.com"
  }
}

variables {
  name         = "acme-models"
  location     = "europe-west4"
  registry_url = "https://models.example.org/{function}"
}

run "the_store_is_private_and_keeps_no_deleted_files" {
  command = plan

  assert {
    condition     = output.store.url == "gs://acme-models" && output.store.identity == "acme-models@project.iam.gserviceaccount.com"
    error_message = "The output is not the variable store."
  }
  assert {
    condition     = [for bucket in google_storage_bucket.this : bucket.name] == ["acme-models-blobs", "acme-models-inbox", "acme-models-journal"]
    error_message = "The buckets don't match the URL."
  }
  assert {
    condition = alltrue([
      for bucket in google_storage_bucket.this :
      bucket.public_access_prevention == "enforced" && bucket.soft_delete_policy[0].retention_duration_seconds == 0
    ])
    error_message = "A bucket can be public, or has soft delete."
  }
  assert {
    condition = merge([for name, bucket in google_storage_bucket.this : {
      for rule in bucket.lifecycle_rule : "${name}/${one(one(rule.condition).matches_prefix)}" => one(rule.condition).age
    }]...) == { "blobs/.staging/" = 7, "blobs/.parts/" = 30 }
    error_message = "The lifecycle rules delete other files than abandoned uploads."
  }
  assert {
    condition     = one(google_storage_bucket.this["blobs"].cors[0].origin) == "https://models.example.org"
    error_message = "The web page can't upload."
  }
  assert {
    condition     = google_service_account_iam_member.functions["fetch-asset"].member == "serviceAccount:project.svc.id.goog[polyshare/fetch-asset]"
    error_message = "A function can't use the identity."
  }
}

run "the_registry_accepts_the_notifications" {
  command = plan

  assert {
    condition = alltrue([
      for push in google_pubsub_subscription.this[0].push_config :
      push.push_endpoint == "https://models.example.org/register_dataset/notifications" &&
      push.oidc_token[0].audience == push.push_endpoint && push.oidc_token[0].service_account_email == output.store.pubsub_account
    ])
    error_message = "The notifications have another URL, audience or account than the registry expects."
  }
}

run "a_private_registry_has_no_notifications" {
  command = plan

  variables {
    notifications = false
  }

  assert {
    condition     = length(google_pubsub_topic.this) == 0 && output.store.pubsub_account == null
    error_message = "There are notifications."
  }
}

run "a_url_that_is_no_template_is_refused" {
  command = plan

  variables {
    registry_url = "https://models.example.org"
  }

  expect_failures = [var.registry_url]
}
