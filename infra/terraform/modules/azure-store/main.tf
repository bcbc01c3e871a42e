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
}

# Soft delete stays off, because an erasure must delete every copy: blob_properties has no retention policy.
resource "azurerm_storage_account" "this" {
  name                     = var.account
  resource_group_name      = var.resource_group.name
  location                 = var.resource_group.location
  account_tier             = "Standard"
  account_replication_type = var.replication

  is_hns_enabled                  = false
  allow_nested_items_to_be_public = false
  shared_access_key_enabled       = false # the provider copies the account's keys into the state

  blob_properties {
    # The web page uploads files from the browser.
    cors_rule {
      allowed_origins    = [local.page_origin]
      allowed_methods    = ["PUT"]
      allowed_headers    = ["content-type", "x-ms-blob-type"]
      exposed_headers    = ["etag"]
      max_age_in_seconds = 3600
    }
  }

  lifecycle {
    prevent_destroy = true # Azure deletes an account even if it contains files
  }
}

resource "azurerm_storage_container" "this" {
  for_each = toset(["blobs", "journal", "inbox"])

  name                  = "polyshare-${each.key}"
  storage_account_id    = azurerm_storage_account.this.id
  container_access_type = "private"

  lifecycle {
    prevent_destroy = true
  }
}

resource "azurerm_storage_management_policy" "this" {
  storage_account_id = azurerm_storage_account.this.id

  dynamic "rule" {
    for_each = local.days_kept

    content {
      name    = rule.key
      enabled = true

      filters {
        blob_types   = ["blockBlob"]
        prefix_match = ["${azurerm_storage_container.this["blobs"].name}/.${rule.key}/"]
      }
      actions {
        base_blob {
          delete_after_days_since_modification_greater_than = rule.value
        }
        # An upload URL can also create a snapshot, which would prevent the blob's deletion.
        snapshot {
          delete_after_days_since_creation_greater_than = rule.value
        }
        version {
          delete_after_days_since_creation = rule.value
        }
      }
    }
  }
}

resource "azurerm_user_assigned_identity" "this" {
  name                = var.account
  resource_group_name = var.resource_group.name
  location            = var.resource_group.location
}

# An identity can have 20 of these.
resource "azurerm_federated_identity_credential" "this" {
  for_each = local.functions

  name                      = "function-${each.key}" # a name needs three characters
  user_assigned_identity_id = azurerm_user_assigned_identity.this.id
  issuer                    = var.oidc_issuer_url
  subject                   = "system:serviceaccount:${var.namespace}:${each.key}"
  audience                  = ["api://AzureADTokenExchange"]
}

# The scope is the account, because the user delegation keys that sign URLs belong to the account.
# Lower roles can't delete versions, which exist as soon as somebody turns versioning on.
resource "azurerm_role_assignment" "this" {
  scope                = azurerm_storage_account.this.id
  role_definition_name = "Storage Blob Data Owner"
  principal_id         = azurerm_user_assigned_identity.this.principal_id
  principal_type       = "ServicePrincipal"
}

# Event Grid calls the endpoint when it creates the subscription, so the registry must already run.
resource "azurerm_eventgrid_event_subscription" "this" {
  count = nonsensitive(var.event_token == null) ? 0 : 1

  name                 = "polyshare-inbox"
  scope                = azurerm_storage_account.this.id
  included_event_types = ["Microsoft.Storage.BlobCreated"]

  subject_filter {
    subject_begins_with = "/blobServices/default/containers/${azurerm_storage_container.this["inbox"].name}/"
  }

  webhook_endpoint {
    url                               = local.notifications_url
    max_events_per_batch              = 100
    preferred_batch_size_in_kilobytes = 64
  }

  delivery_property {
    header_name = "Authorization"
    type        = "Static"
    value       = "Bearer ${var.event_token}"
    secret      = true
  }
}
