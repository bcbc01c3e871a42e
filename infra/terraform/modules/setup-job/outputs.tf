output "job" {
  description = "Manifest of the Job."
  value       = local.job
}

output "policy" {
  description = "Manifest of the NetworkPolicy of the Job's pod."
  value       = local.policy
}
