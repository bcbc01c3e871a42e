# polyshare on any Kubernetes, with database, store and ledger, and optionally Knative and Argo Workflows. See docs/deploy.md.

provider "kubectl" {
  config_path       = pathexpand(var.kubeconfig)
  apply_retry_count = 5
}

module "controllers" {
  source = "../../modules/controllers"
  count  = var.controllers == null ? 0 : 1

  manifests = var.controllers.manifests
  images    = var.controllers.images
  small     = var.controllers.small
}

module "polyshare" {
  source = "../../modules/polyshare"

  create_namespaces = true
  images            = var.images
  address           = one([for given in var.address[*] : merge(given, { class = var.storage.class })])
  domain            = var.domain
  scheme            = var.scheme
  issuer            = var.issuer
  trust_root        = var.trust_root
  network           = merge(var.network, { for installed in module.controllers : "callers" => installed.callers })
  chown_volumes     = var.chown_volumes
  jobs              = var.jobs
  settings          = var.settings
  pods              = var.pods
  broker            = var.broker
  image_pull_secret = var.image_pull_secret

  service_account_annotations = var.service_account_annotations

  ledger   = { own = merge(var.ledger.own, { storage = { size = var.storage.ledger, class = var.storage.class } }) }
  database = { storage = { size = var.storage.database, class = var.storage.class } }
  store    = { public_endpoint = var.store_url, storage = { size = var.storage.store, class = var.storage.class } }

  depends_on = [module.controllers]
}

# Wait here, not in the provider: it would taint resources that time out, and replace them.
resource "terraform_data" "ready" {
  count = var.wait_seconds > 0 ? 1 : 0

  triggers_replace = [var.images, module.polyshare.settings]

  provisioner "local-exec" {
    command = "kubectl -n \"$NAMESPACE\" wait --for=condition=Ready ksvc,trigger,broker,pingsource --all --timeout=${var.wait_seconds}s"
    environment = {
      KUBECONFIG = pathexpand(var.kubeconfig)
      NAMESPACE  = module.polyshare.namespaces.functions
    }
  }

  depends_on = [module.polyshare]
}
