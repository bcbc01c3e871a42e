# polyshare on the cluster of ../cloud, with S3 and RDS. Functions authenticate with IAM roles.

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
  releases   = var.controller_releases
}

module "api_server" {
  source = "../../../modules/api-server"

  kubeconfig = var.kubeconfig
}

data "external" "installed" {
  program = ["sh", "${path.module}/installed.sh", pathexpand(var.kubeconfig), var.cloud.namespaces.functions]
}

locals {
  issuer = {
    url  = try(var.issuer.url, var.issuer)
    jwks = try(var.issuer.jwks, null)
  }

  # Terraform's validators accept the writer's key of make_secrets.py. For an existing chain, that key is in KMS.
  has_validators = var.ledger.own != null
  ledger_storage = { size = var.storage.ledger, class = local.storage_class }
  ledger = {
    own = one([for own in var.ledger.own[*] : merge(own, { storage = local.ledger_storage })])
    rpc = var.ledger.rpc
    at  = local.has_validators ? null : { cidr = var.ledger.cidr, port = var.ledger.port }
  }
}

module "polyshare" {
  source = "../../../modules/polyshare"

  namespaces = var.cloud.namespaces
  images     = var.images
  address    = local.address
  domain     = var.domain
  issuer     = local.issuer
  trust_root = var.trust_root
  database   = { url = var.cloud.database, at = { cidr = var.cloud.cidr } }
  ledger     = local.ledger
  jobs       = var.jobs
  scale      = var.scale
  kubeconfig = var.kubeconfig
  wait       = var.wait_seconds > 0 ? { kubeconfig = var.kubeconfig, seconds = var.wait_seconds } : null

  network = {
    callers    = try(module.controllers[0].callers, var.callers)
    api        = { cidr = var.cloud.cidr, port = 443 } # EKS replaces its API servers with others in the VPC
    api_server = module.api_server.destination
    keys       = local.has_validators ? null : { cidr = "0.0.0.0/0" }
  }

  settings = merge(
    { inbox_role = var.cloud.roles.inbox },
    local.has_validators ? {} : { ledger_kms_key = var.cloud.writer_key },
    local.storage_class == null ? {} : { runner_volumes = local.storage_class },
    local.has_gpus ? { gpu_types = jsonencode(var.cloud.gpu_types) } : {},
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
