mock_provider "kubectl" {}

variables {
  namespace = "polyshare"
  images = {
    migrate = "registry.example.org/functions@sha256:1111111111111111111111111111111111111111111111111111111111111111"
    server  = "registry.example.org/postgres@sha256:2222222222222222222222222222222222222222222222222222222222222222"
  }
}

run "a_server_is_run_where_none_is_named" {
  command = plan

  assert {
    condition     = output.url == "postgresql://polyshare@postgres.polyshare.svc/polyshare" && contains(keys(output.manifests), "server")
    error_message = "The server is missing."
  }
  assert {
    condition     = output.manifests["server"].spec.template.spec.initContainers == [] && !strcontains(jsonencode(output.manifests), "PASSWORD=")
    error_message = "A container of the server runs as root, or has a password in its environment."
  }
}

run "an_existing_one_is_migrated_and_not_run" {
  command = plan

  variables {
    url         = "postgresql://polyshare@db.example.org:5432/polyshare?sslmode=verify-full"
    destination = { cidr = "10.1.0.0/16" }
  }

  assert {
    condition     = keys(output.manifests) == ["migration", "policy/migrate"]
    error_message = "There are other manifests than the migration."
  }
  assert {
    condition = (
      output.manifests["migration"].spec.template.spec.containers[0].env[0].value ==
      "postgresql://polyshare@db.example.org:5432/polyshare?sslmode=verify-full&password_file=/secrets/password"
    )
    error_message = "The migration does not read the password from its file."
  }
  assert {
    condition     = output.destination.cidr == "10.1.0.0/16"
    error_message = "The functions can't reach the database."
  }
}

run "each_host_is_reached_at_its_port" {
  command = plan

  variables {
    url = "postgresql://polyshare@a.example.org:5433,b.example.org,c.example.org:5434/polyshare"
  }

  assert {
    condition     = output.destination.ports == tolist([5433, 5432, 5434])
    error_message = "The functions can't reach all hosts."
  }
  assert {
    condition     = output.manifests["policy/migrate"].spec.egress[1].ports[*].port == [5433, 5432, 5434]
    error_message = "The migration can't reach all hosts."
  }
}

run "another_image_is_another_migration" {
  command = plan

  variables {
    images = {
      migrate = "registry.example.org/functions@sha256:3333333333333333333333333333333333333333333333333333333333333333"
      server  = "registry.example.org/postgres@sha256:2222222222222222222222222222222222222222222222222222222222222222"
    }
  }

  assert {
    condition     = startswith(output.migration, "migrate-") && output.migration != run.a_server_is_run_where_none_is_named.migration
    error_message = "Jobs are immutable: a new image needs a new Job."
  }
}

run "a_password_in_the_url_is_refused" {
  command = plan

  variables {
    url = "postgresql://polyshare:secret@db.example.org/polyshare"
  }

  expect_failures = [var.url]
}

run "a_server_without_an_image_is_refused" {
  command = plan

  variables {
    images = { migrate = "registry.example.org/functions@sha256:1111111111111111111111111111111111111111111111111111111111111111" }
  }

  expect_failures = [kubectl_manifest.this]
}

run "a_stated_backup_starts_another_migration" {
  command = plan

  variables {
    backed_up_format = "8"
  }

  assert {
    condition     = output.manifests["migration"].spec.template.spec.containers[0].env[0] == { name = "POLYSHARE_BACKED_UP_FORMAT", value = "8" }
    error_message = "The migration doesn't learn of the backup."
  }
  assert {
    condition     = output.migration != run.a_server_is_run_where_none_is_named.migration
    error_message = "A Job can't change, so it needs another name."
  }
}
