output "destination" {
  description = "Addresses and ports of the API server, for `network.api_server` of the module polyshare."
  value = {
    cidrs = [for address in local.addresses : strcontains(address, ":") ? "${address}/128" : "${address}/32"]
    ports = toset([for port in local.ports : tonumber(port)])
  }
}
