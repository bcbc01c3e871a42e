locals {
  labels = { "app.kubernetes.io/part-of" = "polyshare" }
  is_own = var.endpoint == null && var.url == null
  user   = 65532

  sync_port = 8334

  endpoint = local.is_own ? "http://store.${var.namespace}.svc:8333" : var.endpoint

  making = [
    "polyshare.registry.store", "buckets", "--endpoint", local.endpoint, "--region", var.region,
    "--access-key-file", "/secrets/access_key", "--secret-key-file", "/secrets/secret_key",
    var.buckets.blobs, var.buckets.journal, var.buckets.inbox,
  ]

  container_security = {
    allowPrivilegeEscalation = false
    capabilities             = { drop = ["ALL"] }
    readOnlyRootFilesystem   = true
  }

  own = {
    "service" = {
      apiVersion = "v1"
      kind       = "Service"
      metadata   = { name = "store", namespace = var.namespace, labels = local.labels }
      spec       = { selector = { app = "store" }, ports = [{ name = "s3", port = 8333 }, { name = "sync", port = local.sync_port }] }
    }
    # Pods reach only the ports of S3 and of the keys' synchronisation, because the other ports need no S3 key.
    "policy/server" = {
      apiVersion = "networking.k8s.io/v1"
      kind       = "NetworkPolicy"
      metadata   = { name = "store", namespace = var.namespace, labels = local.labels }
      spec = {
        podSelector = { matchLabels = { app = "store" } }
        policyTypes = ["Ingress", "Egress"]
        ingress = [{
          from = concat(
            [{ podSelector = {} }],
            [for caller in var.callers : { namespaceSelector = { matchLabels = { "kubernetes.io/metadata.name" = caller } } }],
          )
          ports = [{ port = 8333, protocol = "TCP" }]
          }, {
          from  = [{ podSelector = {} }]
          ports = [{ port = local.sync_port, protocol = "TCP" }]
        }]
        egress = concat(
          # DNS, at any address: the resolver may run on the node.
          length(var.notifies) > 0 ? [{ ports = [{ port = 53, protocol = "UDP" }, { port = 53, protocol = "TCP" }] }] : [],
          [for namespace in var.notifies : {
            to    = [{ namespaceSelector = { matchLabels = { "kubernetes.io/metadata.name" = namespace } } }]
            ports = [for port in [80, 8012, 8080, 8081] : { port = port, protocol = "TCP" }]
          }],
        )
      }
    }
    "server" = {
      apiVersion = "apps/v1"
      kind       = "StatefulSet"
      metadata   = { name = "store", namespace = var.namespace, labels = local.labels }
      spec = {
        serviceName = "store"
        replicas    = 1
        selector    = { matchLabels = { app = "store" } }
        template = {
          metadata = { labels = merge(local.labels, { app = "store" }) }
          spec = merge(var.placement, {
            automountServiceAccountToken  = false
            enableServiceLinks            = false
            terminationGracePeriodSeconds = 30
            securityContext = {
              runAsUser = local.user, runAsGroup = local.user, fsGroup = local.user, seccompProfile = { type = "RuntimeDefault" }
            }
            initContainers = [for name in var.chown_volume ? ["chown"] : [] : {
              name    = name
              image   = var.images.buckets
              command = ["/usr/bin/python3", "-c", "import os; os.chown('/data', ${local.user}, ${local.user})"]
              securityContext = {
                runAsUser = 0, runAsNonRoot = false, allowPrivilegeEscalation = false, readOnlyRootFilesystem = true, capabilities = { drop = ["ALL"], add = ["CHOWN"] }
              }
              volumeMounts = [{ name = "data", mountPath = "/data" }]
            }]
            containers = [{
              name  = "weed"
              image = var.images.server
              # Volumes, filer and S3 in one process; no credentials in arguments.
              args = [
                "-logtostderr=true", "mini", "-dir=/data", "-ip=127.0.0.1", "-ip.bind=0.0.0.0", "-s3.port=8333",
                "-master.telemetry=false", "-webdav=false", "-admin.ui=false", "-s3.port.iceberg=0", "-s3.port.lance=0",
                "-s3.autoCreateBucket=false", "-s3.iam=false", "-s3.config=/etc/seaweedfs/s3.json",
                "-s3.iam.config=/etc/seaweedfs/iam.json",
                "-master.resumeState=false", # a resumed master can miss the volumes' first report, and then fails reads
                "-volume.max=100000",        # by default, a full disk allows no new volume, which a vacuum needs
              ]
              env            = [{ name = "HOME", value = "/tmp" }, { name = "GOMEMLIMIT", value = "600MiB" }]
              ports          = [{ containerPort = 8333 }]
              readinessProbe = { httpGet = { path = "/healthz", port = 8333 }, periodSeconds = 3, timeoutSeconds = 3 }
              livenessProbe = {
                httpGet = { path = "/healthz", port = 8333 }, periodSeconds = 20, timeoutSeconds = 10, failureThreshold = 6
              }
              resources       = { requests = { cpu = "50m", memory = "256Mi" } }
              securityContext = merge(local.container_security, { runAsNonRoot = true })
              volumeMounts = [
                { name = "data", mountPath = "/data", readOnly = false },
                { name = "tmp", mountPath = "/tmp", readOnly = false },
                { name = "config", mountPath = "/etc/seaweedfs", readOnly = true },
              ]
              }, {
              # SeaweedFS syncs neither its volumes nor its index. Functions call this before they acknowledge a write.
              # It also keeps a reserve on the disk, closes the inbox while the disk is full, and vacuums the volumes.
              name            = "sync"
              image           = var.images.buckets
              args            = ["polyshare.registry.store.sync", "/data", tostring(local.sync_port), var.buckets.inbox, "/secrets"]
              ports           = [{ containerPort = local.sync_port }]
              readinessProbe  = { tcpSocket = { port = local.sync_port }, periodSeconds = 3 }
              resources       = { requests = { cpu = "10m", memory = "64Mi" }, limits = { memory = "512Mi" } }
              securityContext = merge(local.container_security, { runAsNonRoot = true })
              volumeMounts = [
                { name = "data", mountPath = "/data", readOnly = false },
                { name = "keys", mountPath = "/secrets", readOnly = true },
              ]
            }]
            volumes = [
              { name = "tmp", emptyDir = {} },
              { name = "config", secret = { secretName = var.secrets.server } },
              { name = "keys", secret = { secretName = var.secrets.keys } },
            ]
          })
        }
        volumeClaimTemplates = [{
          metadata = { name = "data" }
          spec = merge(
            { accessModes = ["ReadWriteOnce"], resources = { requests = { storage = var.storage.size } } },
            { for key, value in { storageClassName = var.storage.class } : key => value if value != null },
          )
        }]
      }
    }
  }

  buckets = { "policy/buckets" = module.buckets.policy, "buckets" = module.buckets.job }

  port = local.is_own ? 8333 : try(var.destination.port, 443)

  manifests = merge(
    { for key, value in local.own : key => value if local.is_own },
    { for key, value in local.buckets : key => value if var.url == null && var.secrets.keys != "" },
  )
}

module "buckets" {
  source = "../setup-job"

  app       = "buckets"
  namespace = var.namespace
  placement = var.placement
  secret    = var.secrets.keys
  server    = { app = local.is_own ? "store" : null, cidr = try(var.destination.cidr, null), ports = [local.port] }
  container = { image = var.images.buckets, args = local.making }
}

module "volumes" {
  source = "../volumes"
  count  = local.is_own ? 1 : 0

  kubeconfig   = var.kubeconfig
  namespace    = var.namespace
  stateful_set = "store"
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
      error_message = "Without endpoint or url, this module deploys SeaweedFS: set images.server."
    }
    precondition {
      condition     = !local.is_own || var.secrets.keys != ""
      error_message = "SeaweedFS needs access keys: set their Secret in secrets.keys."
    }
  }
}
