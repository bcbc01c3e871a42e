# `make test-platform` and `make test-upgrade` apply the real files.
mock_provider "kubectl" {}

mock_provider "http" {
  mock_data "http" {
    defaults = { response_body = "kind: Namespace\nmetadata: {name: other}", status_code = 200 }
  }
}

variables {
  kubeconfig = "kubeconfig"
}

run "another_file_than_the_pinned_one_is_refused" {
  command = plan

  override_data {
    target = data.external.installed[0]
    values = { result = { kubernetes = "v1.35.0", knative = "" } }
  }

  expect_failures = [data.http.file]
}

run "a_new_cluster_gets_the_newest_knative" {
  command = plan

  override_data {
    target = data.external.installed[0]
    values = { result = { kubernetes = "v1.34.4", knative = "" } }
  }

  expect_failures = [data.http.file]

  assert {
    condition     = local.knative == 23
    error_message = "It chose 1.${local.knative}."
  }
}

run "an_old_kubernetes_gets_the_newest_knative_that_runs_on_it" {
  command = plan

  override_data {
    target = data.external.installed[0]
    values = { result = { kubernetes = "v1.33.5-eks-113cf36", knative = "" } }
  }

  expect_failures = [data.http.file, check.knative]

  assert {
    condition     = local.knative == 21 && local.next_step == "upgrade Kubernetes to 1.34, and apply again"
    error_message = "It chose 1.${local.knative}."
  }
}

run "an_apply_takes_one_step" {
  command = plan

  override_data {
    target = data.external.installed[0]
    values = { result = { kubernetes = "v1.35.0", knative = "1.19.9 1.19.8 " } }
  }

  expect_failures = [data.http.file, check.knative]

  assert {
    condition     = local.knative == 20 && local.next_step == "apply again"
    error_message = "It chose 1.${local.knative}."
  }
}

run "an_unfinished_step_is_repeated" {
  command = plan

  override_data {
    target = data.external.installed[0]
    values = { result = { kubernetes = "v1.35.0", knative = "1.21.3 1.20.3 1.21.4 " } }
  }

  expect_failures = [data.http.file, check.knative]

  assert {
    condition     = local.knative == 21 && local.next_step == "apply again"
    error_message = "It chose 1.${local.knative}."
  }
}

run "a_newer_knative_is_never_replaced" {
  command = plan

  override_data {
    target = data.external.installed[0]
    values = { result = { kubernetes = "v1.36.0", knative = "1.99.0 " } }
  }

  expect_failures = [data.http.file]

  assert {
    condition     = length(local.possible) == 0
    error_message = "It would downgrade Knative."
  }
}

# The hashes are those of the mock's file.
run "an_added_release_is_the_next_step" {
  command = plan

  variables {
    releases = {
      knative = { "1.24" = { kubernetes = "1.35", releases = [{ version = "v1.24.0", folder = "knative", files = { "core.yaml" = sha256("kind: Namespace\nmetadata: {name: other}") } }] } }
      argo    = { version = "v4.2.0", folder = "argo", files = { "all.yaml" = sha256("kind: Namespace\nmetadata: {name: other}") } }
      traefik = { version = "v3.10.0" }
    }
  }

  override_data {
    target = data.external.installed[0]
    values = { result = { kubernetes = "v1.35.0", knative = "1.23.0 1.23.0 " } }
  }

  assert {
    condition     = join(" ", keys(data.http.file)) == "argo/all.yaml knative/core.yaml"
    error_message = "It downloads other files."
  }

  assert {
    condition     = strcontains(jsonencode(output.manifests), "traefik:v3.10.0") && strcontains(jsonencode(output.manifests), "argoexec:v4.2.0")
    error_message = "The images have other versions."
  }
}

run "an_added_release_that_is_outdated_gets_a_warning" {
  command = plan

  variables {
    releases = { traefik = { version = "v3.7.23" } }
  }

  override_data {
    target = data.external.installed[0]
    values = { result = { kubernetes = "v1.35.0", knative = "" } }
  }

  expect_failures = [data.http.file, check.added_releases]
}

run "a_controller_without_requests_gets_some" {
  command = plan

  variables {
    releases = {
      knative = { "1.24" = { kubernetes = "1.35", releases = [] } }
      argo    = { version = "v4.2.0", folder = "argo", files = { "all.yaml" = sha256("kind: Deployment\nmetadata: {name: workflow-controller}\nspec: {template: {spec: {containers: [{name: main, env: [{name: OWN, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]}]}}}") } }
    }
  }

  override_data {
    target = data.http.file
    values = { response_body = "kind: Deployment\nmetadata: {name: workflow-controller}\nspec: {template: {spec: {containers: [{name: main, env: [{name: OWN, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]}]}}}" }
  }

  override_data {
    target = data.external.installed[0]
    values = { result = { kubernetes = "v1.35.0", knative = "1.23.0 1.23.0 " } }
  }

  assert {
    condition     = output.manifests["Deployment/argo/workflow-controller"].spec.template.spec.containers[0].resources.requests == { cpu = "100m", memory = "100Mi" }
    error_message = "The controller lacks the default requests."
  }

  assert {
    condition     = join(" ", output.manifests["Deployment/argo/workflow-controller"].spec.template.spec.containers[0].env[*].name) == "OWN DEFAULT_REQUEUE_TIME"
    error_message = "Argo would start the steps of a job ten seconds apart, or has lost its own variables."
  }

  assert {
    condition     = output.manifests["Deployment/knative-ingress/traefik"].spec.template.spec.containers[0].resources.requests.memory == "64Mi"
    error_message = "A controller's own requests were replaced."
  }
}

run "a_cluster_with_knative_serving_gets_only_the_rest" {
  command = plan

  variables {
    parts = ["eventing", "argo"]
  }

  override_data {
    target = data.external.installed[0]
    values = { result = { kubernetes = "v1.34.4", knative = "" } }
  }

  expect_failures = [data.http.file]

  assert {
    condition     = anytrue([for path in keys(local.files) : strcontains(path, "eventing")]) && !anytrue([for path in keys(local.files) : strcontains(path, "serving")])
    error_message = "It installs other files: ${join(", ", keys(local.files))}"
  }
  assert {
    condition     = length(local.own) == 1 && output.callers == null
    error_message = "It installs an ingress."
  }
}
