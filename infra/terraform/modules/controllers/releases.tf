# The releases of releases.json, and those that the operator has added.
locals {
  own_releases = jsondecode(file("${path.module}/releases.json"))
  pinned = {
    knative = merge(local.own_releases.knative, var.releases.knative)
    argo    = merge(local.own_releases.argo, var.releases.argo)
    traefik = merge(local.own_releases.traefik, var.releases.traefik)
  }

  # For each part, the version of releases.json and the version that is used.
  versions = merge(
    { for part in ["argo", "traefik"] : part => [local.own_releases[part].version, local.pinned[part].version] },
    { for series, own in local.own_releases.knative : "knative ${series}" => [own.releases[0].version, local.pinned.knative[series].releases[0].version] },
  )
  sortable  = { for part, pair in local.versions : part => [for version in pair : join(".", formatlist("%04d", regexall("\\d+", version)))] }
  held_back = [for part, pair in local.sortable : part if join(" ", sort(pair)) != join(" ", pair)]
}

check "added_releases" {
  assert {
    condition     = length(local.held_back) == 0
    error_message = "polyshare has a newer release than you added for ${join(", ", local.held_back)}. Remove your entry to get it."
  }
}
