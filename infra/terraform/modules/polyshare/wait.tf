# Wait here, not in the provider: it would taint resources that time out, and replace them.
locals {
  wait = "${path.module}/wait.sh"

  waits = [for wait in var.wait[*] : {
    KUBECONFIG = pathexpand(wait.kubeconfig)
    NAMESPACE  = var.namespaces.functions
    TIMEOUT    = tostring(wait.seconds)
  }]
}

# Knative gives up on a function that isn't ready within ten minutes, and never starts it again.
resource "terraform_data" "set_up" {
  count = length(local.waits)

  triggers_replace = [var.images, local.settings]

  provisioner "local-exec" {
    interpreter = ["sh", local.wait]
    command     = "set-up"
    environment = local.waits[0]
  }

  depends_on = [module.database, module.storage, module.ledger]
}

data "external" "failed" {
  count = length(local.waits)

  program = concat(["env"], [for name, value in local.waits[0] : "${name}=${value}"], ["sh", local.wait, "failed"])
}

resource "terraform_data" "ready" {
  count = length(local.waits)

  triggers_replace = [var.images, local.settings, data.external.failed[0].result]

  provisioner "local-exec" {
    interpreter = ["sh", local.wait]
    command     = "ready"
    environment = local.waits[0]
  }

  depends_on = [module.functions, module.eventing, module.workflows, module.gateway]
}
