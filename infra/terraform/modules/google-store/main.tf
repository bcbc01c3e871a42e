locals {
  # The ServiceAccounts of the functions that reach the store.
  functions = toset([
    "complete-job", "evaluate", "fetch-asset", "govern", "hf", "mlaas",
    "page", "register-dataset", "register-model", "run-job", "sweep", "translate",
  ])

  # Abandoned uploads expire after these days, under the prefixes .staging/ and .parts/ of the blobs.
  days_kept = { staging = 7, parts = 30 }

  page_origin = regex("^https?://[^/]+", replace(var.registry_url, "{function}", "page"))

  # A function has hyphens in a host name, and underscores in a path.
  register_url      = replace(replace(var.registry_url, "://{function}", "://register-dataset"), "{function}", "register_dataset")
  notifications_url = "${local.register_url}/notifications"

  # The second role adds storage.buckets.get, with which the probe reads a bucket's policies.
  bucket_roles = ["roles/storage.objectAdmin", "roles/storage.legacyBucketReader"]

  buckets = toset(["blobs", "journal", "inbox"])
}

resource "google_project_service" "this" {
  for_each = toset(concat(["iam", "iamcredentials", "storage"], var.notifications ? ["cloudresourcemanager", "pubsub"] : []))

  service            = "${each.key}.googleapis.com"
  disable_on_destroy = false
}

resource "google_storage_bucket" "this" {
  for_each = local.buckets

  name                        = "${var.name}-${each.key}"
  location                    = var.location
  uniform_bucket_level_access = true
  public_access_prevention    = "enforced"

  # Soft delete is on by default, but an erasure must delete every copy.
  soft_delete_policy {
    retention_duration_seconds = 0
  }

  dynamic "lifecycle_rule" {
    for_each = each.key == "blobs" ? local.days_kept : {}

    content {
      condition {
        matches_prefix = [".${lifecycle_rule.key}/"]
        age            = lifecycle_rule.value
      }
      action {
        type = "Delete"
      }
    }
  }

  # The web page uploads files from the browser. response_header also lists the allowed request headers.
  dynamic "cors" {
    for_each = each.key == "blobs" ? [local.page_origin] : []

    content {
      origin          = [cors.value]
      method          = ["PUT"]
      response_header = ["content-type", "x-goog-content-length-range"]
      max_age_seconds = 3600
    }
  }

  depends_on = [google_project_service.this]
}

resource "google_service_account" "this" {
  account_id   = var.name
  display_name = "polyshare's functions"

  depends_on = [google_project_service.this]
}

resource "google_storage_bucket_iam_member" "this" {
  for_each = { for pair in setproduct(local.buckets, local.bucket_roles) : join(" ", pair) => { bucket = pair[0], role = pair[1] } }

  bucket = google_storage_bucket.this[each.value.bucket].name
  role   = each.value.role
  member = google_service_account.this.member
}

resource "google_service_account_iam_member" "functions" {
  for_each = local.functions

  service_account_id = google_service_account.this.name
  role               = "roles/iam.workloadIdentityUser"
  member             = "serviceAccount:${google_service_account.this.project}.svc.id.goog[${var.namespace}/${each.key}]"
}

# The account has no key, so it signs URLs by calling signBlob on itself.
resource "google_service_account_iam_member" "signer" {
  service_account_id = google_service_account.this.name
  role               = "roles/iam.serviceAccountTokenCreator"
  member             = google_service_account.this.member
}
