# Cloud Storage publishes the inbox's new files to a topic, and Pub/Sub pushes them to the registry with a token that Google signs.
# Pub/Sub doesn't test the endpoint, so the registry can be deployed later.

data "google_storage_project_service_account" "this" {
  count = var.notifications ? 1 : 0

  depends_on = [google_project_service.this]
}

resource "google_pubsub_topic" "this" {
  count = var.notifications ? 1 : 0

  name = "${var.name}-inbox"

  depends_on = [google_project_service.this]
}

resource "google_pubsub_topic_iam_member" "this" {
  count = var.notifications ? 1 : 0

  topic  = google_pubsub_topic.this[0].id
  role   = "roles/pubsub.publisher"
  member = data.google_storage_project_service_account.this[0].member
}

resource "google_storage_notification" "this" {
  count = var.notifications ? 1 : 0

  bucket         = google_storage_bucket.this["inbox"].name
  topic          = google_pubsub_topic.this[0].id
  event_types    = ["OBJECT_FINALIZE"]
  payload_format = "NONE" # the attributes contain the object's name

  depends_on = [google_pubsub_topic_iam_member.this]
}

# This account has no roles. It only identifies the sender.
resource "google_service_account" "push" {
  count = var.notifications ? 1 : 0

  account_id   = "${var.name}-push"
  display_name = "Notifications of polyshare's inbox"

  depends_on = [google_project_service.this]
}

data "google_project" "this" {
  count = var.notifications ? 1 : 0

  depends_on = [google_project_service.this]
}

# In projects that enabled Pub/Sub before 9 April 2021, its service agent can't sign the tokens without this role.
resource "google_service_account_iam_member" "push" {
  count = var.notifications ? 1 : 0

  service_account_id = google_service_account.push[0].name
  role               = "roles/iam.serviceAccountTokenCreator"
  member             = "serviceAccount:service-${data.google_project.this[0].number}@gcp-sa-pubsub.iam.gserviceaccount.com"
}

resource "google_pubsub_subscription" "this" {
  count = var.notifications ? 1 : 0

  name                       = "${var.name}-inbox"
  topic                      = google_pubsub_topic.this[0].id
  ack_deadline_seconds       = 60      # the function may have to start
  message_retention_duration = "3600s" # sweep finds the files of lost notifications

  push_config {
    push_endpoint = local.notifications_url

    oidc_token {
      service_account_email = google_service_account.push[0].email
      audience              = local.notifications_url
    }
  }

  retry_policy {
    minimum_backoff = "10s"
  }

  # By default, Pub/Sub deletes a subscription after 31 idle days.
  expiration_policy {
    ttl = ""
  }
}
