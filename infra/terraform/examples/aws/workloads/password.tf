# RDS changes the database's password every seven days. External Secrets copies it to the Secret of the functions.
locals {
  password = { name = "database-password", namespace = module.polyshare.namespaces.functions }

  copying = {
    account = yamlencode({
      apiVersion = "v1"
      kind       = "ServiceAccount"
      metadata   = merge(local.password, { annotations = { "eks.amazonaws.com/role-arn" = var.cloud.roles.password } })
    })
    store = yamlencode({
      apiVersion = "external-secrets.io/v1"
      kind       = "SecretStore"
      metadata   = local.password
      spec = {
        provider = {
          aws = { service = "SecretsManager", region = var.cloud.region, auth = { jwt = { serviceAccountRef = { name = local.password.name } } } }
        }
      }
    })
    secret = yamlencode({
      apiVersion = "external-secrets.io/v1"
      kind       = "ExternalSecret"
      metadata   = local.password
      spec = {
        refreshInterval = "30s"
        secretStoreRef  = { kind = "SecretStore", name = local.password.name }
        target          = { name = "polyshare-database", creationPolicy = "Orphan" }
        data            = [{ secretKey = "password", remoteRef = { key = var.cloud.password, property = "password" } }]
      }
    })
  }
}

resource "kubectl_manifest" "password" {
  for_each = var.external_secrets ? local.copying : {}

  yaml_body         = each.value
  server_side_apply = true
  force_conflicts   = true
}

check "password" {
  assert {
    condition     = var.external_secrets
    error_message = "RDS changes the password every seven days. Set external_secrets = true, unless you copy it to the Secret polyshare-database yourself."
  }
}
