locals {
  labels = { "app.kubernetes.io/part-of" = "polyshare" }
  folder = coalesce(var.templates, "${path.module}/../../../workflows")

  documents = flatten([
    for path in sort(fileset(local.folder, "*.yaml")) : [
      for text in split("\n---", "\n${file("${local.folder}/${path}")}") : try(yamldecode(text).items, yamldecode(text))
      if length(regexall("(?m)^\\s*[^#\\s]", text)) > 0 # more than comments
    ]
  ])

  # A PriorityClass belongs to the whole cluster, so each deployment has its own.
  priorities = {
    waiting = { value = -1, description = "The steps of polyshare's jobs that only wait. Any other pod may evict them." }
    placed  = { value = 1, description = "The runs of polyshare's jobs for which room was held. They evict no other pod." }
  }
  parameters = merge({ for name in keys(local.priorities) : "${name}-priority" => "${var.namespace}-${name}" }, var.parameters)
  priority = {
    for name, priority in local.priorities : (name == "waiting" ? "priority" : "priority/${name}") => merge(priority, {
      apiVersion       = "scheduling.k8s.io/v1"
      kind             = "PriorityClass"
      metadata         = { name = "${var.namespace}-${name}", labels = local.labels }
      preemptionPolicy = "Never"
    }) if !contains(keys(var.parameters), "${name}-priority")
  }

  # The keys are those of polyshare/runner/jobs/argo/queues.py.
  limits = merge(
    { trainings = var.at_once.trainings, short-jobs = var.at_once.short_jobs, ingests = var.at_once.ingests, gpus = var.at_once.gpus },
    { for name in var.gpu_types : "gpus.${replace(name, "/[^A-Za-z0-9_-]/", "-")}" => lookup(var.at_once.by_gpu_type, name, var.at_once.gpus) },
  )

  # The files' manifests, with our namespace and parameter values.
  given = {
    for document in local.documents : "${lower(document.kind)}/${document.metadata.name}" => merge(
      document,
      { metadata = merge({ labels = local.labels }, document.metadata, { namespace = var.namespace }) },
      { for key, value in {
        spec = merge(try(document.spec, {}), {
          templates = [
            for template in try(document.spec.templates, []) : merge(
              template,
              { for key, value in { initContainers = [local.chown] } : key => value if var.chown_volume && contains(["perform", "main"], template.name) && can(template.container) },
            )
          ]
          arguments = {
            parameters = [
              for parameter in try(document.spec.arguments.parameters, []) : {
                name  = parameter.name
                value = lookup(local.parameters, parameter.name, try(parameter.value, ""))
              }
            ]
          }
        })
      } : key => value if document.kind == "WorkflowTemplate" },
      { for key, value in {
        subjects = [for subject in try(document.subjects, []) : merge(subject, { namespace = var.namespace })]
      } : key => value if document.kind == "RoleBinding" },
      { for key, limits in { data = { for name, limit in local.limits : name => tostring(limit) } } : key => limits if document.metadata.name == "polyshare-queues" },
      { for secret in compact([var.image_pull_secret]) : "imagePullSecrets" => [{ name = secret }] if document.kind == "ServiceAccount" },
    )
  }

  chown = {
    name               = "chown"
    image              = "{{workflow.parameters.image}}"
    command            = ["python", "-c", "import os; os.chown('/job', 65532, 65532)"]
    mirrorVolumeMounts = true
    securityContext = {
      runAsUser = 0, runAsNonRoot = false, allowPrivilegeEscalation = false, readOnlyRootFilesystem = true, capabilities = { drop = ["ALL"], add = ["CHOWN"] }
    }
  }

  # A rule without peers allows its ports at any address.
  peers = {
    for name, d in var.destinations : name => concat(
      [for cidr in compact(concat([d.cidr], d.cidrs)) : { ipBlock = { cidr = cidr } }],
      [for namespace in compact([d.namespace]) : merge(
        { namespaceSelector = { matchLabels = { "kubernetes.io/metadata.name" = namespace } } },
        { for key, value in { podSelector = { matchLabels = d.labels } } : key => value if length(d.labels) > 0 },
      )],
    )
  }
  rules = {
    for name, d in var.destinations : name => merge(
      { ports = flatten([for port in d.ports : [for protocol in name == "dns" ? ["UDP", "TCP"] : ["TCP"] : { port = port, protocol = protocol }]]) },
      { for key, peers in { to = local.peers[name] } : key => peers if length(peers) > 0 },
    )
  }

  own = {
    "policy/default" = {
      apiVersion = "networking.k8s.io/v1"
      kind       = "NetworkPolicy"
      metadata   = { name = "default-deny", namespace = var.namespace, labels = local.labels }
      spec       = { podSelector = {}, policyTypes = ["Ingress", "Egress"] }
    }
    # Policies are additive, so this one must not select runs.
    "policy/steps" = {
      apiVersion = "networking.k8s.io/v1"
      kind       = "NetworkPolicy"
      metadata   = { name = "steps", namespace = var.namespace, labels = local.labels }
      spec = {
        podSelector = {
          matchExpressions = [
            { key = "workflows.argoproj.io/workflow", operator = "Exists" },
            { key = "polyshare.network", operator = "DoesNotExist" },
          ]
        }
        policyTypes = ["Ingress", "Egress"]
        egress      = values(local.rules)
      }
    }
    "quota" = {
      apiVersion = "v1"
      kind       = "ResourceQuota"
      metadata   = { name = "jobs", namespace = var.namespace, labels = local.labels }
      spec       = { hard = var.quota.hard }
    }
    "limits" = {
      apiVersion = "v1"
      kind       = "LimitRange"
      metadata   = { name = "jobs", namespace = var.namespace, labels = local.labels }
      spec       = { limits = [{ type = "Container", defaultRequest = var.quota.default_request, default = var.quota.default_limit }] }
    }
  }

  rights = {
    for role, names in var.functions.rights : "rights/${role}" => {
      apiVersion = "rbac.authorization.k8s.io/v1"
      kind       = "RoleBinding"
      metadata   = { name = "polyshare-functions-${role}", namespace = var.namespace, labels = local.labels }
      roleRef    = { apiGroup = "rbac.authorization.k8s.io", kind = "Role", name = "polyshare-${role}" }
      subjects   = [for name in names : { kind = "ServiceAccount", name = name, namespace = var.functions.namespace }]
    }
  }

  manifests = merge(local.given, local.own, local.rights, local.priority)
}

resource "kubectl_manifest" "this" {
  for_each = local.manifests

  yaml_body         = yamlencode(each.value)
  server_side_apply = true
  force_conflicts   = true

  lifecycle {
    precondition {
      condition     = length(local.documents) > 0
      error_message = "There are no WorkflowTemplates in ${local.folder}."
    }
  }
}
