locals {
  labels = { "app.kubernetes.io/part-of" = "polyshare" }
  is_own = var.url == null

  url = local.is_own ? "postgresql://polyshare@postgres.${var.namespace}.svc/polyshare" : var.url

  # Each host of the URL can have its own port. The destination's port can differ, for example behind a Service.
  hosts     = split(",", regex("@([^/]+)/", local.url)[0])
  url_ports = [for host in local.hosts : try(tonumber(regex(":([0-9]+)$", host)[0]), 5432)]
  ports     = distinct(concat(local.url_ports, var.destination[*].port))

  container_security = {
    allowPrivilegeEscalation = false
    capabilities             = { drop = ["ALL"] }
    readOnlyRootFilesystem   = true
  }

  server = { for key, value in local.own : key => value if local.is_own }

  own = {
    "config" = {
      apiVersion = "v1"
      kind       = "ConfigMap"
      metadata   = { name = "postgres", namespace = var.namespace, labels = local.labels }
      data       = { "start.sh" = file("${path.module}/start.sh") }
    }
    "service" = {
      apiVersion = "v1"
      kind       = "Service"
      metadata   = { name = "postgres", namespace = var.namespace, labels = local.labels }
      spec       = { selector = { app = "postgres" }, ports = [{ name = "postgres", port = 5432 }] }
    }
    "policy/server" = {
      apiVersion = "networking.k8s.io/v1"
      kind       = "NetworkPolicy"
      metadata   = { name = "postgres", namespace = var.namespace, labels = local.labels }
      spec = {
        podSelector = { matchLabels = { app = "postgres" } }
        policyTypes = ["Ingress", "Egress"]
        ingress = [{
          from  = [{ podSelector = { matchExpressions = [{ key = "serving.knative.dev/service", operator = "Exists" }] } }, { podSelector = { matchLabels = { app = "migrate" } } }]
          ports = [{ port = 5432, protocol = "TCP" }]
        }]
      }
    }
    "server" = {
      apiVersion = "apps/v1"
      kind       = "StatefulSet"
      metadata   = { name = "postgres", namespace = var.namespace, labels = local.labels }
      spec = {
        serviceName = "postgres"
        replicas    = 1
        selector    = { matchLabels = { app = "postgres" } }
        template = {
          metadata = {
            labels      = merge(local.labels, { app = "postgres" })
            annotations = { "polyshare/start" = sha256(file("${path.module}/start.sh")) }
          }
          spec = merge(var.placement, {
            automountServiceAccountToken  = false
            enableServiceLinks            = false
            terminationGracePeriodSeconds = 60
            securityContext = {
              runAsUser = var.user_id, runAsGroup = var.user_id, fsGroup = var.user_id, seccompProfile = { type = "RuntimeDefault" }

              fsGroupChangePolicy = "OnRootMismatch" # otherwise each start waits for a pass over all files
            }
            initContainers = [for name in var.chown_volume ? ["chown"] : [] : {
              name    = name
              image   = var.images.server
              command = ["chown", "${var.user_id}:${var.user_id}", "/data"]
              securityContext = {
                runAsUser = 0, allowPrivilegeEscalation = false, readOnlyRootFilesystem = true, capabilities = { drop = ["ALL"], add = ["CHOWN"] }
              }
              volumeMounts = [{ name = "data", mountPath = "/data" }]
            }]
            containers = [{
              name    = "postgres"
              image   = var.images.server
              command = ["sh", "/scripts/start.sh"]
              env = [
                { name = "CONNECTIONS", value = tostring(var.storage.connections) },
                { name = "SHARED_BUFFERS", value = var.storage.shared_buffers },
              ]
              # On SIGTERM, PostgreSQL would wait for its clients to disconnect.
              lifecycle       = { preStop = { exec = { command = ["sh", "-c", "kill -INT 1"] } } }
              ports           = [{ containerPort = 5432 }]
              securityContext = merge(local.container_security, { runAsNonRoot = true })
              readinessProbe = {
                exec          = { command = ["sh", "-c", "PATH=$PATH:$(echo /usr/lib/postgresql/*/bin) pg_isready -h 127.0.0.1 -U polyshare -d polyshare -q"] }
                periodSeconds = 5, timeoutSeconds = 5
              }
              resources = { requests = { cpu = "50m", memory = "256Mi" } }
              volumeMounts = [
                { name = "data", mountPath = "/data", readOnly = false },
                { name = "tmp", mountPath = "/tmp", readOnly = false },
                { name = "scripts", mountPath = "/scripts", readOnly = true },
                { name = "secret", mountPath = "/secrets", readOnly = true },
              ]
            }]
            volumes = [
              { name = "tmp", emptyDir = {} },
              { name = "scripts", configMap = { name = "postgres" } },
              { name = "secret", secret = { secretName = var.secret } },
            ]
          })
        }
        volumeClaimTemplates = [{
          metadata = { name = "data" }
          spec = merge(
            { accessModes = ["ReadWriteOnce"], resources = { requests = { storage = var.storage.size } } },
            var.storage.class == null ? {} : { storageClassName = var.storage.class },
          )
        }]
      }
    }
  }

  manifests = merge(local.server, { "policy/migrate" = module.migration.policy, "migration" = module.migration.job })
}

module "migration" {
  source = "../setup-job"

  app       = "migrate"
  namespace = var.namespace
  placement = var.placement
  secret    = var.secret
  server    = { app = local.is_own ? "postgres" : null, cidr = try(var.destination.cidr, null), ports = local.ports }
  container = {
    image = var.images.migrate
    args  = ["polyshare.catalogue", "upgrade"]
    env = merge(
      { POLYSHARE_DATABASE = "${local.url}${strcontains(local.url, "?") ? "&" : "?"}password_file=/secrets/password" },
      { for format in var.backed_up_format[*] : "POLYSHARE_BACKED_UP_FORMAT" => format },
    )
  }
}

module "volumes" {
  source = "../volumes"
  count  = local.is_own ? 1 : 0

  kubeconfig   = var.kubeconfig
  namespace    = var.namespace
  stateful_set = "postgres"
  size         = var.storage.size
}

resource "kubectl_manifest" "this" {
  for_each = local.manifests

  yaml_body         = yamlencode(each.value)
  server_side_apply = true
  force_conflicts   = true
  wait_for_rollout  = false
  wait              = each.value.kind == "StatefulSet" # see modules/functions

  depends_on = [module.volumes]

  lifecycle {
    precondition {
      condition     = !local.is_own || var.images.server != null
      error_message = "Without url, this module deploys PostgreSQL: set images.server."
    }
  }
}
