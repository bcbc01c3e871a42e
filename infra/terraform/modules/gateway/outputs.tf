output "manifests" {
  description = "All applied manifests."
  value       = merge(local.manifests, local.claims)
}
