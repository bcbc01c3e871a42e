output "url" {
  description = "URL template of the functions, for `polyshare login --url`."
  value       = local.url
}

output "trust_root" {
  description = "The ledger's trust root, for clients to pin."
  value       = var.trust_root
}

output "settings" {
  description = "Settings of the functions, without secrets."
  value       = local.settings
}

output "services" {
  description = "Names of the Knative Services, by function."
  value       = module.functions.services
}

output "namespaces" {
  description = "Namespaces of the functions and of the jobs."
  value       = var.namespaces

  depends_on = [kubectl_manifest.namespace]
}
