locals {
  labels = { "app.kubernetes.io/part-of" = "polyshare" }
  user   = 65532
  count  = length(var.nodes)

  # The default holds about six years of empty blocks (tests/infra/qbft/test_growth.py). Without kubectl, it must stay as in
  # earlier releases, because an existing claim template can't change.
  default_size = var.kubeconfig == null ? "50Gi" : "150Gi"
  size         = coalesce(var.storage.size, local.default_size)

  # Each validator has a Service, so its address does not change with its pod.
  hosts  = [for i in range(local.count) : "validator-${i}.${var.namespace}.svc"]
  enodes = [for i, key in var.nodes : "enode://${key}@${local.hosts[i]}:30303?discport=0"]

  # Without a quorum, QBFT doubles its timeout in each round, so a halt could outlast its cause by as long again.
  # This cap is no part of the chain: existing networks can get it, and GoQuorum before 23.4 ignores it.
  genesis = jsondecode(var.genesis)
  qbft    = merge({ maxRequestTimeoutSeconds = 16 }, try(local.genesis.config.qbft, {}))
  capped  = merge(local.genesis, { config = merge(local.genesis.config, { qbft = local.qbft }) })

  config = {
    "genesis.json"            = var.client == "goquorum" ? jsonencode(local.capped) : var.genesis
    "static-nodes.json"       = jsonencode(local.enodes)
    "permissioned-nodes.json" = jsonencode(local.enodes)
    "config.toml"             = "[Node.P2P]\nListenAddr = \":30303\"\nNoDiscovery = true\nMaxPeers = 25\n"
    "start.sh"                = file("${path.module}/${var.client}.sh")
  }

  resources = {
    goquorum = { requests = { cpu = "50m", memory = "192Mi" }, limits = { memory = "2Gi" } }
    besu     = { requests = { cpu = "250m", memory = "1Gi" }, limits = { memory = "4Gi" } } # Java's heap gets a quarter
  }

  container_security = {
    allowPrivilegeEscalation = false
    capabilities             = { drop = ["ALL"] }
    readOnlyRootFilesystem   = true
  }

  services = {
    for i in range(local.count) : "service/${i}" => {
      apiVersion = "v1"
      kind       = "Service"
      metadata   = { name = "validator-${i}", namespace = var.namespace, labels = local.labels }
      spec = {
        # EKS opens a Service to an egress rule only if the rule matches this selector, so it includes `app`.
        selector                 = { app = "validator", "statefulset.kubernetes.io/pod-name" = "validator-${i}" }
        publishNotReadyAddresses = true # they find each other before they are ready
        ports                    = [{ name = "rpc", port = 8545 }, { name = "peers", port = 30303 }]
      }
    }
  }

  # Read-only RPC: the registry's own list of writers is what lets an account write.
  nodes = {
    "config" = {
      apiVersion = "v1"
      kind       = "ConfigMap"
      metadata   = { name = "validators", namespace = var.namespace, labels = local.labels }
      data       = local.config
    }
    "policy/validators" = {
      apiVersion = "networking.k8s.io/v1"
      kind       = "NetworkPolicy"
      metadata   = { name = "validators", namespace = var.namespace, labels = local.labels }
      spec = {
        podSelector = { matchLabels = { app = "validator" } }
        policyTypes = ["Ingress", "Egress"]
        ingress = [
          {
            from  = [{ podSelector = { matchLabels = { app = "validator" } } }]
            ports = [{ port = 30303, protocol = "TCP" }]
          },
          {
            from = concat(
              [{ podSelector = { matchLabels = { app = "ledger-deploy" } } }],
              [for name in var.callers : { podSelector = { matchLabels = { "serving.knative.dev/service" = name } } }],
            )
            ports = [{ port = 8545, protocol = "TCP" }]
          },
        ]
        egress = [
          { ports = [{ port = 53, protocol = "UDP" }, { port = 53, protocol = "TCP" }] }, # DNS, at any address
          {
            to    = [{ podSelector = { matchLabels = { app = "validator" } } }]
            ports = [{ port = 30303, protocol = "TCP" }]
          },
        ]
      }
    }
    "budget" = {
      apiVersion = "policy/v1"
      kind       = "PodDisruptionBudget"
      metadata   = { name = "validators", namespace = var.namespace, labels = local.labels }
      spec = {
        selector                   = { matchLabels = { app = "validator" } }
        maxUnavailable             = floor((local.count - 1) / 3) # QBFT tolerates the failure of fewer than a third
        unhealthyPodEvictionPolicy = "AlwaysAllow"                # or two failing validators would block their nodes' drains
      }
    }
    "validators" = {
      apiVersion = "apps/v1"
      kind       = "StatefulSet"
      metadata   = { name = "validator", namespace = var.namespace, labels = local.labels }
      spec = {
        serviceName         = "validator"
        replicas            = local.count
        podManagementPolicy = "Parallel"
        minReadySeconds     = 45 # in an upgrade, a validator finds its peers again before the next one stops
        selector            = { matchLabels = { app = "validator" } }
        template = {
          metadata = {
            labels      = merge(local.labels, { app = "validator" })
            annotations = { "polyshare/config" = sha256(jsonencode(local.config)) }
          }
          spec = merge(var.placement, {
            automountServiceAccountToken = false
            enableServiceLinks           = false
            securityContext = {
              runAsUser = local.user, runAsGroup = local.user, fsGroup = local.user, seccompProfile = { type = "RuntimeDefault" }
            }
            # On different nodes if possible.
            topologySpreadConstraints = [{
              maxSkew       = 1, topologyKey = "kubernetes.io/hostname", whenUnsatisfiable = "ScheduleAnyway"
              labelSelector = { matchLabels = { app = "validator" } }
            }]
            initContainers = [for name in var.chown_volume ? ["chown"] : [] : {
              name    = name
              image   = var.images.validator
              command = ["chown", "${local.user}:${local.user}", "/data"]
              securityContext = {
                runAsUser = 0, runAsNonRoot = false, allowPrivilegeEscalation = false, readOnlyRootFilesystem = true, capabilities = { drop = ["ALL"], add = ["CHOWN"] }
              }
              volumeMounts = [{ name = "data", mountPath = "/data" }]
            }]
            containers = [{
              name    = "node"
              image   = var.images.validator
              command = ["sh", "/config/start.sh"]
              env = [
                { name = "CHAIN_ID", value = tostring(var.chain_id) },
                { name = "PRIVATE_CONFIG", value = "ignore" }, # GoQuorum: no private transactions
                { name = "HOME", value = "/tmp" },
              ]
              ports           = [{ containerPort = 8545 }, { containerPort = 30303 }]
              readinessProbe  = { tcpSocket = { port = 8545 }, periodSeconds = 5 }
              resources       = local.resources[var.client]
              securityContext = merge(local.container_security, { runAsNonRoot = true })
              volumeMounts = [
                { name = "data", mountPath = "/data", readOnly = false },
                { name = "tmp", mountPath = "/tmp", readOnly = false },
                { name = "config", mountPath = "/config", readOnly = true },
                { name = "keys", mountPath = "/keys", readOnly = true },
              ]
            }]
            volumes = [
              { name = "tmp", emptyDir = {} },
              { name = "config", configMap = { name = "validators" } },
              { name = "keys", secret = { secretName = var.secrets.nodes } },
            ]
          })
        }
        volumeClaimTemplates = [{
          metadata = { name = "data" }
          spec = merge(
            { accessModes = ["ReadWriteOnce"], resources = { requests = { storage = local.size } } },
            { for key, value in { storageClassName = var.storage.class } : key => value if value != null },
          )
        }]
      }
    }
  }

  deploying = concat(
    ["polyshare.cli", "ledger", "deploy", "--yes"],
    ["--rpc", local.rpc, "--key-file", "/secrets/owner_key"],
    flatten([for account in sort(var.writers) : ["--writer", account]]),
  )

  deployment = { "policy/deploy" = module.deployment.policy, "deploy" = module.deployment.job }

  rpc = join(",", [for host in local.hosts : "http://${host}:8545"])

  manifests = merge(local.services, local.nodes, local.deployment)
}

module "deployment" {
  source = "../setup-job"

  app       = "ledger-deploy"
  namespace = var.namespace
  placement = var.placement
  secret    = var.secrets.owner
  server    = { app = "validator", ports = [8545] }
  container = { image = var.images.deploy, args = local.deploying, env = { HOME = "/tmp" } }
}

module "volumes" {
  source = "../volumes"

  kubeconfig   = var.kubeconfig
  namespace    = var.namespace
  stateful_set = "validator"
  size         = local.size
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
      condition     = jsondecode(var.genesis).config.chainId == var.chain_id
      error_message = "The genesis is for chain ${jsondecode(var.genesis).config.chainId}, not of ${var.chain_id}."
    }
    precondition {
      condition     = var.client != "besu" || can(keys(try(jsondecode(var.genesis).config.transitions, {})))
      error_message = "Besu can't read the list `transitions` in this genesis, which is for GoQuorum: use make_secrets.py make --client besu."
    }
  }
}
