variable "kubeconfig" {
  description = "Path of the cluster's kubeconfig; its current context is used."
  type        = string
  nullable    = false
}
