locals {
  labels = { "app.kubernetes.io/part-of" = "polyshare" }

  peers = {
    inside  = { podSelector = { matchLabels = { app = var.server.app } } }
    outside = { ipBlock = { cidr = var.server.cidr } }
  }

  policy = {
    apiVersion = "networking.k8s.io/v1"
    kind       = "NetworkPolicy"
    metadata   = { name = var.app, namespace = var.namespace, labels = local.labels }
    spec = {
      podSelector = { matchLabels = { app = var.app } }
      policyTypes = ["Ingress", "Egress"]
      egress = [
        { ports = [{ port = 53, protocol = "UDP" }, { port = 53, protocol = "TCP" }] }, # DNS, at any address
        { to = [local.peers[var.server.app == null ? "outside" : "inside"]], ports = [for port in var.server.ports : { port = port, protocol = "TCP" }] },
      ]
    }
  }

  pod = merge(var.placement, {
    restartPolicy                = "OnFailure"
    automountServiceAccountToken = false
    enableServiceLinks           = false
    securityContext              = { seccompProfile = { type = "RuntimeDefault" } }
    containers = [{
      name  = var.app
      image = var.container.image
      args  = var.container.args
      env   = [for name, value in var.container.env : { name = name, value = value }]
      securityContext = {
        allowPrivilegeEscalation = false, capabilities = { drop = ["ALL"] }, readOnlyRootFilesystem = true, runAsNonRoot = true
      }
      resources    = { requests = { cpu = "50m", memory = "128Mi" }, limits = { memory = "512Mi" } }
      volumeMounts = [{ name = "secret", mountPath = "/secrets", readOnly = true }]
    }]
    volumes = [{ name = "secret", secret = { secretName = var.secret } }]
  })

  job = {
    apiVersion = "batch/v1"
    kind       = "Job"
    # Jobs are immutable, so each pod has its own.
    metadata = { name = "${var.app}-${substr(sha256(jsonencode(local.pod)), 0, 8)}", namespace = var.namespace, labels = local.labels }
    spec = {
      backoffLimit = 1000000 # the server can be hours late, and no apply repeats a failed Job
      template     = { metadata = { labels = merge(local.labels, { app = var.app }) }, spec = local.pod }
    }
  }
}
