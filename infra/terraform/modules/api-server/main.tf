# Most network plugins apply policies to the Service's endpoints. Some, such as the VPC CNI of AWS, see its ClusterIP first.
locals {
  template = <<-EOT
    {
      "addresses": "{{range .items}}{{range .spec.clusterIPs}}{{.}} {{end}}{{range .endpoints}}{{range .addresses}}{{.}} {{end}}{{end}}{{end}}",
      "ports": "{{range .items}}{{range .spec.ports}}{{.port}} {{end}}{{range .ports}}{{.port}} {{end}}{{end}}"
    }
  EOT

  addresses = sort(compact(split(" ", data.external.this.result.addresses)))
  ports     = compact(split(" ", data.external.this.result.ports))
}

data "external" "this" {
  program = [
    "kubectl", "--kubeconfig", pathexpand(var.kubeconfig), "--namespace", "default", "--request-timeout", "60s",
    "get", "service/kubernetes", "endpointslice/kubernetes", "--output", "go-template=${local.template}",
  ]
}
