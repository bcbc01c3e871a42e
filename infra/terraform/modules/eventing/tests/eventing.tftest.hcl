mock_provider "kubectl" {}

variables {
  namespace = "polyshare"
  services = {
    anchor = "anchor", run_job = "run-job", translate = "translate", register_dataset = "register-dataset", sweep = "sweep", webhooks = "webhooks"
  }
}

run "each_route_is_a_trigger" {
  command = plan

  assert {
    condition     = length(kubectl_manifest.this) == length(flatten(values(local.routes))) + 2
    error_message = "A trigger, the broker or the timer is missing."
  }
  assert {
    condition = alltrue([
      for name, pair in local.pairs : contains(local.routes[local.triggers["trigger/${name}"].spec.filter.attributes.type], pair.function)
    ])
    error_message = "A trigger is not in the routing table."
  }
  assert {
    condition     = length(distinct([for m in values(local.triggers) : m.metadata.name])) == length(local.triggers)
    error_message = "Two triggers have the same name."
  }
}

run "what_can_not_be_delivered_goes_to_sweep" {
  command = plan

  assert {
    condition = alltrue([
      for m in values(local.triggers) :
      m.spec.delivery.deadLetterSink.ref.name == "sweep" && m.spec.delivery.retry == 5 && m.spec.delivery.backoffPolicy == "exponential"
    ])
    error_message = "A trigger has no retries, or its dead letters do not go to sweep."
  }
  assert {
    condition     = local.timer.spec.sink.ref.name == "sweep"
    error_message = "The timer does not trigger sweep."
  }
}

run "a_route_without_a_service_is_refused" {
  command = plan

  variables {
    services = { sweep = "sweep" }
  }

  expect_failures = [kubectl_manifest.this]
}

run "a_wrong_schedule_is_refused" {
  command = plan

  variables {
    sweep_schedule = "now then"
  }

  expect_failures = [var.sweep_schedule]
}

run "a_wrong_backoff_is_refused" {
  command = plan

  variables {
    delivery = { backoff = "random" }
  }

  expect_failures = [var.delivery]
}

run "a_channel_based_broker_has_the_default_config_of_the_cluster" {
  command = plan

  assert {
    condition     = !contains(keys(output.manifests["broker"].spec), "config")
    error_message = "Knative refuses to change the config of an existing Broker."
  }
}

run "a_kafka_broker_has_the_config_of_kafka" {
  command = plan

  variables {
    broker = { class = "Kafka" }
  }

  assert {
    condition = jsonencode(output.manifests["broker"].spec.config) == jsonencode({
      apiVersion = "v1", kind = "ConfigMap", name = "kafka-broker-config", namespace = "knative-eventing"
    })
    error_message = "The Broker would get the config of a channel, and never be ready."
  }
}

run "an_explicit_config_wins" {
  command = plan

  variables {
    broker = { class = "Kafka", config = { name = "own", namespace = "polyshare" } }
  }

  assert {
    condition     = output.manifests["broker"].spec.config.name == "own" && output.manifests["broker"].spec.config.namespace == "polyshare"
    error_message = "The Broker ignores its config."
  }
}
