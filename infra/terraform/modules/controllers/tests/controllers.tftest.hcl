# `make test-platform` applies the real files.
mock_provider "kubectl" {}

mock_provider "http" {
  mock_data "http" {
    defaults = { response_body = "kind: Namespace\nmetadata: {name: other}", status_code = 200 }
  }
}

run "another_file_than_the_pinned_one_is_refused" {
  command = plan

  expect_failures = [data.http.file]
}
