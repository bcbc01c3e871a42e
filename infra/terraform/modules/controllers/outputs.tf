output "callers" {
  description = "Namespaces of Knative Serving and its ingress, for `network.callers` of the module polyshare."
  value       = toset(["knative-serving", "knative-ingress"])
}

output "knative" {
  description = "The version of Knative that this apply installs, such as 1.23."
  value       = "1.${local.knative}"
}

output "manifests" {
  description = "All applied manifests, by kind, namespace and name."
  value       = local.manifests
}
