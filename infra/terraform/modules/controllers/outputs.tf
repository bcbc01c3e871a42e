output "callers" {
  description = "Namespaces of Knative Serving and its ingress, for `network.callers` of the module polyshare."
  value       = toset(["knative-serving", "knative-ingress"])
}

output "manifests" {
  description = "All applied manifests, by kind, namespace and name."
  value       = local.manifests
}
