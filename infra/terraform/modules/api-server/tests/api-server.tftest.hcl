mock_provider "external" {
  mock_data "external" {
    defaults = { result = { addresses = "172.20.0.1 fd00::1 10.0.1.5 ", ports = "443 6443 443 " } }
  }
}

variables {
  kubeconfig = "kubeconfig"
}

run "each_address_is_a_range_of_its_own" {
  command = plan

  assert {
    condition     = join(" ", output.destination.cidrs) == "10.0.1.5/32 172.20.0.1/32 fd00::1/128" && output.destination.ports == toset([443, 6443])
    error_message = "An address or a port is lost."
  }
}
