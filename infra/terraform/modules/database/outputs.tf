output "url" {
  description = "The setting `database`, without the password."
  value       = local.url
}

output "destination" {
  description = "Destination of the functions, for their NetworkPolicies."
  value = {
    namespace = local.is_own ? var.namespace : null
    labels    = local.is_own ? { app = "postgres" } : {}
    cidr      = local.is_own ? null : try(var.destination.cidr, "0.0.0.0/0")
    ports     = local.ports
  }
}

output "migration" {
  description = "Name of the Job that migrates the database."
  value       = module.migration.job.metadata.name
}

output "manifests" {
  description = "All applied manifests."
  value       = local.manifests
}
