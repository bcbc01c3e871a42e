mock_provider "kubectl" {}

variables {
  namespace = "polyshare"
  image     = "registry.example.org/gateway@sha256:1111111111111111111111111111111111111111111111111111111111111111"
  address   = { host = "models.example.org" }
  functions = { names = ["page", "fetch_asset", "mlaas"], via = ["knative-serving"], ports = [8012] }
}

run "lets_encrypt_needs_a_volume_and_a_way_out" {
  command = plan

  assert {
    condition     = output.manifests.server.spec.template.spec.volumes[2].persistentVolumeClaim.claimName == output.manifests.claim.metadata.name
    error_message = "The certificate is not kept."
  }
  assert {
    condition     = length(output.manifests.policy.spec.egress) == 3 && !strcontains(local.caddyfile, "store.polyshare")
    error_message = "It must reach DNS, Knative and the authority, and no store."
  }
}

run "a_secret_needs_neither" {
  command = plan

  variables {
    address = { host = "models.example.org", certificate = "tls" }
    buckets = { blobs = "blobs", inbox = "inbox" }
  }

  assert {
    condition     = !can(output.manifests.claim) && !strcontains(jsonencode(output.manifests.policy), "ipBlock")
    error_message = "It has a volume, or can reach other machines."
  }
}
