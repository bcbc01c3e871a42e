mock_provider "kubectl" {}

variables {
  namespace    = "polyshare-jobs"
  templates    = "tests/templates"
  parameters   = { image = "registry.example.org/functions@sha256:1111111111111111111111111111111111111111111111111111111111111111", images = "registry.example.org/" }
  functions    = { namespace = "polyshare", rights = { runner = ["run-job", "sweep"] } }
  destinations = { dns = { namespace = "kube-system", ports = [53] }, store = { cidr = "0.0.0.0/0", ports = [443] } }
}

run "what_is_written_there_is_installed_in_the_jobs_namespace" {
  command = plan

  assert {
    condition     = alltrue([for m in values(output.manifests) : m.metadata.namespace == "polyshare-jobs" if m.kind != "PriorityClass"])
    error_message = "A manifest is in another namespace."
  }
  assert {
    condition     = output.templates == ["example"]
    error_message = "The template is missing."
  }
  assert {
    condition = { for p in output.manifests["workflowtemplate/example"].spec.arguments.parameters : p.name => p.value } == {
      image = "registry.example.org/functions@sha256:1111111111111111111111111111111111111111111111111111111111111111", images = "registry.example.org/", patience = "1800"
    }
    error_message = "The parameter values were not set, or the template's defaults were lost."
  }
  assert {
    condition     = output.manifests["rolebinding/polyshare-job"].subjects[0].namespace == "polyshare-jobs"
    error_message = "The role binding of jobs names an account in another namespace."
  }
}

run "the_functions_that_start_jobs_may_and_runs_reach_nothing" {
  command = plan

  assert {
    condition     = toset([for s in output.manifests["rights/runner"].subjects : "${s.namespace}/${s.name}"]) == toset(["polyshare/run-job", "polyshare/sweep"])
    error_message = "Functions other than run_job and sweep can start jobs."
  }
  assert {
    condition = contains(
      [for e in output.manifests["policy/steps"].spec.podSelector.matchExpressions : "${e.key} ${e.operator}"],
      "polyshare.network DoesNotExist",
    )
    error_message = "The policy for steps also applies to runs."
  }
  assert {
    condition     = output.manifests["policy/default"].spec.podSelector == {} && length(output.manifests["policy/default"].spec.policyTypes) == 2
    error_message = "Pods without a policy have network access."
  }
}

run "a_folder_without_templates_is_refused" {
  command = plan

  variables {
    templates = "tests/nothing"
  }

  expect_failures = [kubectl_manifest.this]
}

run "an_image_by_tag_is_refused" {
  command = plan

  variables {
    parameters = { image = "registry.example.org/functions:latest" }
  }

  expect_failures = [var.parameters]
}

run "each_queue_has_a_limit_and_waiting_steps_have_a_low_priority" {
  command = plan

  variables {
    templates = null
    gpu_types = ["a100", "tesla t4"]
    at_once   = { trainings = 10, by_gpu_type = { a100 = 8 } }
  }

  assert {
    condition = output.manifests["configmap/polyshare-queues"].data == {
      trainings = "10", short-jobs = "2", ingests = "2", gpus = "2", "gpus.a100" = "8", "gpus.tesla-t4" = "2"
    }
    error_message = "A limit is missing or wrong."
  }
  assert {
    condition = contains(
      output.manifests["workflowtemplate/polyshare-train"].spec.arguments.parameters,
      { name = "waiting-priority", value = output.manifests["priority"].metadata.name },
    )
    error_message = "The steps don't get the PriorityClass."
  }
  assert {
    condition = contains(
      output.manifests["workflowtemplate/polyshare-translate"].spec.arguments.parameters,
      { name = "placed-priority", value = output.manifests["priority/placed"].metadata.name },
    ) && output.manifests["priority/placed"].preemptionPolicy == "Never"
    error_message = "A run does not get the room that was held for it, or could evict other pods."
  }
}

run "a_limit_of_zero_is_refused" {
  command = plan

  variables {
    at_once = { short_jobs = 0 }
  }

  expect_failures = [var.at_once]
}
