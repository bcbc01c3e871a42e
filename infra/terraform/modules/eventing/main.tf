locals {
  labels = { "app.kubernetes.io/part-of" = "polyshare" }

  # Derived from the routing table in shared/polyshare/core/events.py by `make generate`: event → subscribed functions.
  routes = jsondecode(file("${path.module}/routes.json"))

  pairs = merge([
    for kind, functions in local.routes : {
      for function in functions :
      "${trimprefix(replace(kind, ".", "-"), "polyshare-")}-${replace(function, "_", "-")}" => { kind = kind, function = function }
      if function != "webhooks" || contains(keys(var.services), function) # a platform can do without it
    }
  ]...)
  missing = setsubtract(values(local.pairs)[*].function, keys(var.services))

  # Without a config, Knative fills in that of a channel, with which a Kafka broker is never ready.
  class_configs = { Kafka = { name = "kafka-broker-config", namespace = "knative-eventing" } }
  class_config  = lookup(local.class_configs, var.broker.class, null)
  config        = var.broker.config != null ? var.broker.config : local.class_config

  broker = {
    apiVersion = "eventing.knative.dev/v1"
    kind       = "Broker"
    metadata = {
      name        = var.broker.name
      namespace   = var.namespace
      labels      = local.labels
      annotations = { "eventing.knative.dev/broker.class" = var.broker.class }
    }
    spec = merge(
      { delivery = local.delivery },
      local.config == null ? {} : { config = merge({ apiVersion = "v1", kind = "ConfigMap" }, local.config) },
    )
  }

  # sweep sends undeliverable events again later. Its own timer events need no dead letter sink: the next one follows soon.
  delivery = {
    retry          = var.delivery.retry
    backoffPolicy  = var.delivery.backoff
    backoffDelay   = var.delivery.backoff_delay
    timeout        = var.delivery.timeout
    deadLetterSink = { ref = local.service["sweep"] }
  }

  service = {
    for function, name in var.services : function => {
      apiVersion = "serving.knative.dev/v1"
      kind       = "Service"
      name       = name
      namespace  = var.namespace
    }
  }

  triggers = {
    for name, pair in local.pairs : "trigger/${name}" => {
      apiVersion = "eventing.knative.dev/v1"
      kind       = "Trigger"
      metadata   = { name = name, namespace = var.namespace, labels = local.labels }
      spec = {
        broker     = var.broker.name
        filter     = { attributes = { type = pair.kind } }
        subscriber = { ref = try(local.service[pair.function], {}) }
        delivery   = local.delivery
      }
    }
  }

  timer = {
    apiVersion = "sources.knative.dev/v1"
    kind       = "PingSource"
    metadata   = { name = "sweep", namespace = var.namespace, labels = local.labels }
    spec = {
      schedule    = var.sweep_schedule
      contentType = "application/json"
      data        = "{}"
      sink        = { ref = local.service["sweep"] }
    }
  }

  manifests = merge({ "broker" = local.broker, "timer" = local.timer }, local.triggers)
}

resource "kubectl_manifest" "this" {
  for_each = local.manifests

  yaml_body         = yamlencode(each.value)
  server_side_apply = true
  force_conflicts   = true

  lifecycle {
    precondition {
      condition     = length(local.missing) == 0
      error_message = "The routing table names functions without a Service: ${join(", ", local.missing)}."
    }
  }
}
