mock_provider "kubectl" {}

override_data {
  target = module.api_server.data.external.this
  values = { result = { addresses = "172.20.0.1 10.40.1.5 ", ports = "443 443 " } }
}

override_data {
  target = module.polyshare.data.external.failed
  values = { result = { revisions = "" } }
}

variables {
  kubeconfig = "README.md" # any file
  images = {
    functions = "registry.example.org/functions@sha256:1111111111111111111111111111111111111111111111111111111111111111"
    ledger    = "registry.example.org/ledger@sha256:2222222222222222222222222222222222222222222222222222222222222222"
  }
  domain = "models.example.org"
  issuer = "https://login.example.org"
  ledger = { rpc = "http://10.2.0.1:8545", cidr = "10.2.0.0/16" }
  trust_root = {
    chain_id    = 1337
    registry    = "0x1111111111111111111111111111111111111111"
    definitions = { "1" = "0x2222222222222222222222222222222222222222" }
  }
  cloud = { # as format 2 wrote it
    region     = "eu-central-1"
    database   = "postgresql://polyshare@db.example.org/polyshare"
    buckets    = { blobs = "acme-blobs", journal = "acme-journal", inbox = "acme-inbox" }
    cidr       = "10.40.0.0/16"
    writer_key = "writer"
    queue      = "queue"
    roles      = { anchor = "anchor", store = "store", inbox = "inbox" }
    accounts   = { anchor = ["anchor"], store = ["sweep"] }
  }
}

run "earlier_input_works_with_a_warning_about_the_password" {
  command = plan

  expect_failures = [check.password]

  assert {
    condition     = length(kubectl_manifest.volumes) == 0 && !contains(keys(module.polyshare.settings), "runner_volumes")
    error_message = "Jobs use a class whose driver is not installed."
  }
}

run "settings_volumes_and_password_reach_the_functions" {
  command = plan

  variables {
    settings         = { oidc_client = "registry" }
    external_secrets = true
    cloud = merge(var.cloud, {
      volumes = true, password = "secret", namespaces = { functions = "ml", jobs = "ml-jobs" }
      roles   = merge(var.cloud.roles, { password = "password" })
    })
  }

  assert {
    condition     = module.polyshare.settings.oidc_client == "registry" && module.polyshare.settings.inbox_role == "inbox"
    error_message = "A setting is lost."
  }
  assert {
    condition     = module.polyshare.settings.runner_volumes == yamldecode(kubectl_manifest.volumes[0].yaml_body).metadata.name
    error_message = "Jobs don't use the StorageClass."
  }
  assert {
    condition     = module.polyshare.namespaces.functions == "ml" && yamldecode(kubectl_manifest.password["account"].yaml_body).metadata.namespace == "ml"
    error_message = "The roles trust another namespace."
  }
}

run "the_source_has_the_visibility_timeout_of_the_queue" {
  command = plan

  variables {
    cloud = merge(var.cloud, { visibility_seconds = 300 })
  }

  expect_failures = [check.password]

  assert {
    condition     = yamldecode(kubectl_manifest.source.yaml_body).spec.aws.sqs.visibilityTimeout == 300
    error_message = "The source would receive messages with a visibility timeout of 0 seconds."
  }
}
