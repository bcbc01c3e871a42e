mock_provider "kubectl" {}

variables {
  namespace = "polyshare"
  images = {
    buckets = "registry.example.org/functions@sha256:1111111111111111111111111111111111111111111111111111111111111111"
    server  = "registry.example.org/seaweedfs@sha256:2222222222222222222222222222222222222222222222222222222222222222"
  }
  callers = ["polyshare-jobs"]
}

run "a_store_that_notifies_reaches_any_resolver" {
  command = plan

  variables {
    notifies = ["knative-serving"]
  }

  assert {
    condition     = [for rule in output.manifests["policy/server"].spec.egress : rule.ports[0].port if !can(rule.to)] == [53]
    error_message = "With a resolver on the node, the inbox's notifications would fail."
  }
}

run "a_store_is_run_where_none_is_named" {
  command = plan

  assert {
    condition     = output.settings.s3_endpoint == "http://store.polyshare.svc:8333" && contains(keys(output.manifests), "server")
    error_message = "The store is missing."
  }
  assert {
    condition     = [for i in output.manifests["policy/server"].spec.ingress : i.ports[0].port] == [8333, 8334]
    error_message = "SeaweedFS's ports other than S3 are reachable, and they need no key."
  }
  assert {
    condition = (
      output.settings.s3_sync_url == "http://store.polyshare.svc:8334" && contains(output.destination.ports, 8334) &&
      output.manifests["server"].spec.template.spec.containers[1].args == ["polyshare.registry.store.sync", "/data", "8334", "polyshare-inbox", "/secrets"]
    )
    error_message = "Functions can't sync the store's files."
  }
  assert {
    condition     = !strcontains(jsonencode(output.manifests["server"].spec.template.spec.containers), "AWS_")
    error_message = "The store's keys are in its environment."
  }
}

run "an_existing_store_only_gets_its_buckets" {
  command = plan

  variables {
    endpoint = "https://s3.eu-central-1.amazonaws.com"
    region   = "eu-central-1"
    buckets  = { blobs = "acme-blobs", journal = "acme-journal", inbox = "acme-inbox" }
  }

  assert {
    condition     = keys(output.manifests) == ["buckets", "policy/buckets"] && output.settings.bucket_inbox == "acme-inbox"
    error_message = "There are other manifests than the Job for the buckets."
  }
}

run "where_functions_have_a_role_the_buckets_are_there_already" {
  command = plan

  variables {
    endpoint = "https://s3.eu-central-1.amazonaws.com"
    secrets  = { keys = "" }
  }

  assert {
    condition     = length(output.manifests) == 0
    error_message = "There is a manifest that needs a key."
  }
}

run "one_name_for_two_buckets_is_refused" {
  command = plan

  variables {
    buckets = { blobs = "acme", journal = "acme" }
  }

  expect_failures = [var.buckets]
}

run "an_endpoint_with_a_path_is_refused" {
  command = plan

  variables {
    endpoint = "https://s3.example.org/bucket"
  }

  expect_failures = [var.endpoint]
}

run "a_store_in_azure_or_google_cloud_needs_only_its_url" {
  command = plan

  variables {
    url = "gs://acme"
  }

  assert {
    condition     = length(output.manifests) == 0 && output.settings == tomap({ store_url = "gs://acme" })
    error_message = "There are manifests or settings for S3."
  }
}

run "a_url_without_the_name_of_the_containers_is_refused" {
  command = plan

  variables {
    url = "az://acme"
  }

  expect_failures = [var.url]
}

run "a_url_and_an_endpoint_are_refused" {
  command = plan

  variables {
    url      = "az://acme/polyshare"
    endpoint = "https://s3.example.org"
  }

  expect_failures = [var.url]
}
