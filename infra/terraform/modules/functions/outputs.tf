output "services" {
  description = "Names of the Knative Services, by function."
  value       = local.names
}

output "public" {
  description = "The functions that clients may call."
  value       = toset([for name, f in var.functions : name if f.public])
}

output "rights" {
  description = "ServiceAccounts of the functions that manage jobs, by role."
  value       = { for role in distinct([for f in values(var.functions) : f.jobs if f.jobs != ""]) : role => [for name, f in var.functions : local.names[name] if f.jobs == role] }
}

output "manifests" {
  description = "All applied manifests, by kind and function."
  value       = merge(local.accounts, local.policies, local.issuer, local.services, local.check)
}
