# Knative Serving and Eventing, an ingress for Knative, and Argo's workflow controller, from their makers' files.
locals {
  knative_releases = { for at, release in local.pinned.knative["1.${local.knative}"].releases : ["serving", "eventing"][at] => release }
  releases         = merge(local.knative_releases, { argo = local.pinned.argo })
  own_files        = { serving = "ingress.yaml", argo = "argo.yaml" }

  files = merge([for part, release in local.releases : {
    for path, sha256 in release.files : "${release.folder}/${path}" => { sha256 = sha256, namespace = try(release.namespace, null) }
  } if contains(var.parts, part)]...)

  downloaded = [for path, file in local.files : { text = data.http.file[path].response_body, namespace = file.namespace }]
  own        = [for part, name in local.own_files : { text = file("${path.module}/${name}"), namespace = null } if contains(var.parts, part)]

  small_cpu = "10m"

  image = "/(?P<registry>gcr.io/knative-releases|quay.io|docker.io)/(?P<name>[a-z0-9._/-]+)(?P<version>[:@][\\w.:@-]+)/"
  texts = [for source in concat(local.downloaded, local.own) : merge(source, {
    text = replace(replace(replace(replace(
      source.text,
      "library/traefik:latest", "library/traefik:${local.pinned.traefik.version}"),
      "/(argoproj/[a-z-]+):latest/", "$1:${local.pinned.argo.version}"),
      local.image, replace(var.images, "{", "$${")),
    "/(requests:\\s+cpu:) (\\w+)/", var.small ? "$1 ${local.small_cpu}" : "$1 $2")
  })]

  documents = flatten([for source in local.texts : [
    for document in [for text in split("\n---\n", source.text) : yamldecode("${text}\n") if can(regex("(?m)^kind:", text))] : merge(document, {
      metadata = merge({ for namespace in compact([source.namespace]) : "namespace" => namespace if !contains(local.unspaced, document.kind) }, document.metadata)
    })
  ]])
  unspaced = ["ClusterRole", "CustomResourceDefinition", "PriorityClass"] # of the kinds in Argo's files

  settings = {
    "ConfigMap/knative-serving/config-network"    = { ingress-class = "traefik.ingress.networking.knative.dev" }
    "ConfigMap/knative-serving/config-features"   = { "kubernetes.podspec-nodeselector" = "enabled", "kubernetes.podspec-tolerations" = "enabled" }
    "ConfigMap/knative-serving/config-deployment" = var.small ? { queue-sidecar-cpu-request = "1m" } : {}
  }

  unused = ["Deployment/knative-eventing/job-sink", "StatefulSet/knative-eventing/request-reply"]

  named = { for document in local.documents : "${document.kind}/${try(document.metadata.namespace, "")}/${document.metadata.name}" => document }
  used  = { for key, document in local.named : key => document if !contains(local.unused, key) }

  # Knative's budgets ask for 80% of one replica, so its node could never be drained.
  budgets = {
    for key, document in local.used : key => { spec = { selector = document.spec.selector, maxUnavailable = 1 } }
    if document.kind == "PodDisruptionBudget"
  }

  # Argo's controller and Knative's in-memory channel request no resources. On a busy node, they would get almost no CPU
  # time, and be restarted again and again.
  default_resources = { requests = { cpu = var.small ? local.small_cpu : "100m", memory = "100Mi" } }

  # The in-memory channel's own liveness probes allow one second.
  patience = { timeoutSeconds = 10, failureThreshold = 6 }

  # By default, Argo's controller waits ten seconds before it starts the next step of a job.
  further_env = { "Deployment/argo/workflow-controller" = [{ name = "DEFAULT_REQUEUE_TIME", value = "1s" }] }

  deployments = { for key, document in local.used : key => document.spec if document.kind == "Deployment" }
  containers = {
    for key, spec in local.deployments : key => [
      for container in spec.template.spec.containers : merge(
        { resources = local.default_resources },
        container,
        { for field, probe in container : field => merge(probe, local.patience) if field == "livenessProbe" && strcontains(key, "/imc-") },
        { for deployment, env in local.further_env : "env" => concat(try(container.env, []), env) if deployment == key },
      )
    ]
  }
  pods = { for key, spec in local.deployments : key => merge(spec.template.spec, { containers = local.containers[key] }) }
  with_requests = {
    for key, spec in local.deployments : key => { spec = merge(spec, { template = merge(spec.template, { spec = local.pods[key] }) }) }
  }

  manifests = {
    for key, document in local.used : key => merge(
      # The rules of an aggregated role are Kubernetes' to fill in.
      { for field, value in document : field => value if field != "rules" || !can(document.aggregationRule) },
      { for data in [lookup(local.settings, key, {})] : "data" => merge(document.data, data) if length(data) > 0 },
      lookup(local.budgets, key, {}),
      lookup(local.with_requests, key, {}),
    )
  }

  stage = {
    for key, document in local.manifests : key => lookup(
      { Namespace = "kinds", CustomResourceDefinition = "kinds", Deployment = "controllers", MutatingWebhookConfiguration = "webhooks", ValidatingWebhookConfiguration = "webhooks" },
      document.kind, "settings",
    )
  }
}

data "http" "file" {
  for_each = local.files

  url = "${var.manifests}/${each.key}"

  retry {
    attempts = 3
  }

  lifecycle {
    precondition {
      condition     = length(local.possible) > 0 || !local.installs_knative
      error_message = "No pinned Knative fits this cluster (${jsonencode(local.cluster)}). Upgrade Kubernetes, add a release with pin_release.py, or manage Knative yourself."
    }
    postcondition {
      condition     = sha256(self.response_body) == each.value.sha256
      error_message = "${self.url} is not the pinned file: its status is ${self.status_code}, and its SHA-256 is not the pinned one."
    }
  }
}

resource "kubectl_manifest" "kinds" {
  for_each = { for key, document in local.manifests : key => document if local.stage[key] == "kinds" }

  yaml_body         = yamlencode(each.value)
  server_side_apply = true
  force_conflicts   = true
  wait              = true # wait for deletion
}

resource "kubectl_manifest" "settings" {
  for_each = { for key, document in local.manifests : key => document if local.stage[key] == "settings" }

  yaml_body         = yamlencode(each.value)
  server_side_apply = true
  force_conflicts   = true

  depends_on = [kubectl_manifest.kinds]
}

# After the objects that they would check: no controller answers yet.
resource "kubectl_manifest" "webhooks" {
  for_each = { for key, document in local.manifests : key => document if local.stage[key] == "webhooks" }

  yaml_body         = yamlencode(each.value)
  server_side_apply = true
  force_conflicts   = true
  ignore_fields     = ["webhooks"] # their controllers rewrite them

  depends_on = [kubectl_manifest.settings]
}

# These wait for their rollout, so that what depends on this module finds the webhooks ready.
resource "kubectl_manifest" "controllers" {
  for_each = { for key, document in local.manifests : key => document if local.stage[key] == "controllers" }

  yaml_body         = yamlencode(each.value)
  server_side_apply = true
  force_conflicts   = true
  # Knative starts and configures this one when a timer exists.
  ignore_fields = each.value.metadata.name == "pingsource-mt-adapter" ? ["spec.replicas", "spec.template.spec.containers.0.env"] : []

  depends_on = [kubectl_manifest.webhooks]
}
