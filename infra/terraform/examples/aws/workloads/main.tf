# polyshare on the cluster of ../cloud, with S3, RDS and a ledger key in KMS. Functions authenticate with IAM roles.

provider "kubectl" {
  config_path       = pathexpand(var.kubeconfig)
  apply_retry_count = 5
}

module "controllers" {
  source = "../../../modules/controllers"
  count  = var.controllers == null ? 0 : 1

  kubeconfig = var.kubeconfig
  manifests  = var.controllers.manifests
  images     = var.controllers.images
  small      = var.controllers.small
}

module "api_server" {
  source = "../../../modules/api-server"

  kubeconfig = var.kubeconfig
}

module "polyshare" {
  source = "../../../modules/polyshare"

  namespaces = var.cloud.namespaces
  images     = var.images
  address    = one([for given in var.address[*] : merge(given, { class = one([for class in kubectl_manifest.volumes : local.class.metadata.name]) })])
  domain     = var.domain
  issuer     = { url = var.issuer }
  trust_root = var.trust_root
  database   = { url = var.cloud.database, at = { cidr = var.cloud.cidr } }
  ledger     = { rpc = var.ledger.rpc, at = { cidr = var.ledger.cidr, port = var.ledger.port } }
  jobs       = var.jobs
  scale      = var.scale
  wait       = var.wait_seconds > 0 ? { kubeconfig = var.kubeconfig, seconds = var.wait_seconds } : null

  network = {
    callers    = try(module.controllers[0].callers, var.callers)
    api        = { cidr = var.cloud.cidr, port = 443 } # EKS replaces its API servers with others in the VPC
    api_server = module.api_server.destination
    keys       = { cidr = "0.0.0.0/0" }
  }

  settings = merge(
    { ledger_kms_key = var.cloud.writer_key, inbox_role = var.cloud.roles.inbox },
    { for class in kubectl_manifest.volumes : "runner_volumes" => local.class.metadata.name },
    var.settings,
  )

  store = {
    endpoint = "https://s3.${var.cloud.region}.amazonaws.com"
    by_role  = true
    region   = var.cloud.region
    buckets  = var.cloud.buckets
    at       = { cidr = "0.0.0.0/0" }
  }

  service_account_annotations = merge([for role, accounts in var.cloud.accounts : {
    for account in accounts : replace(account, "-", "_") => { "eks.amazonaws.com/role-arn" = var.cloud.roles[role] }
  }]...)

  depends_on = [module.controllers]
}

# Inbox notifications: the source can neither sign events nor add a token, so it sends them to sweep, which is not public.
# sweep signs them and passes them on to register_dataset. Needs Knative Eventing 1.17 or newer.
# The source has its own namespace, whose Secret `polyshare-inbox` must have the keys aws.accessKey and aws.secretKey.
locals {
  inbox = {
    namespace = {
      apiVersion = "v1"
      kind       = "Namespace"
      metadata   = { name = "polyshare-inbox" }
    }
    source = {
      apiVersion = "sources.knative.dev/v1alpha1"
      kind       = "IntegrationSource"
      metadata   = { name = "inbox", namespace = "polyshare-inbox" }
      spec = {
        aws = {
          sqs = {
            arn                = var.cloud.queue
            region             = var.cloud.region
            autoCreateQueue    = false
            greedy             = true
            maxMessagesPerPoll = 10
            visibilityTimeout  = var.cloud.visibility_seconds # if it is missing, Knative overrides the queue's with 0
          }
          auth = { secret = { ref = { name = "polyshare-inbox" } } }
        }
        sink = {
          ref = {
            apiVersion = "serving.knative.dev/v1"
            kind       = "Service"
            name       = module.polyshare.services["sweep"]
            namespace  = module.polyshare.namespaces.functions
          }
        }
      }
    }
  }
}

resource "kubectl_manifest" "inbox" {
  yaml_body         = yamlencode(local.inbox.namespace)
  server_side_apply = true
  force_conflicts   = true
}

resource "kubectl_manifest" "source" {
  yaml_body         = yamlencode(local.inbox.source)
  server_side_apply = true
  force_conflicts   = true

  depends_on = [kubectl_manifest.inbox, module.polyshare]
}
