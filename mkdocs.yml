# The site of the manual, for Zensical. `make docs` copies the pages and the files that they link to with their paths,
# so that the same links work on the site and in the repository.
site_name: polyshare
docs_dir: .make/manual
site_dir: .make/site
theme:
  font: false
  features: [navigation.tabs, navigation.footer, content.code.copy, search.highlight]
extra_javascript: [mermaid.tiny.js]  # draws the diagrams; the theme would otherwise load an unpinned copy from a CDN
markdown_extensions:
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}  # the anchors that GitHub makes
  - pymdownx.superfences:
      custom_fences:
        - {name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format ""}
nav:
  - Start:
      - README.md
      - docs/README.md
  - Tutorials:
      - docs/tutorials/csv-to-server.md
      - docs/tutorials/join-a-team.md
      - examples/README.md
  - Guides:
      - Datasets and models:
          - docs/install.md
          - docs/use.md
          - docs/folders.md
          - docs/data.md
          - docs/training.md
          - docs/scores.md
          - docs/evaluations.md
          - docs/pretrained.md
          - docs/translation.md
          - docs/page.md
          - docs/access.md
      - Predictions:
          - docs/serving.md
          - docs/run.md
          - docs/kserve.md
      - Proofs:
          - docs/verify.md
          - docs/agreement.md
          - docs/disclosure.md
          - docs/export.md
      - Other tools:
          - docs/http.md
          - docs/buckets.md
          - docs/webhooks.md
          - docs/huggingface.md
          - docs/mlflow.md
          - docs/mlaas.md
      - Running a registry:
          - docs/server.md
          - docs/deploy.md
          - docs/cluster-check.md
          - docs/stores.md
          - docs/faas.md
          - docs/operate.md
          - docs/backup.md
          - docs/limits.md
          - docs/upgrade.md
  - Concepts:
      - docs/concepts.md
      - docs/security.md
      - docs/architecture.md
      - docs/development.md
  - Reference:
      - Interfaces:
          - docs/reference/commands.md
          - docs/reference/python.md
          - docs/reference/settings.md
          - docs/reference/http-api.md
          - docs/troubleshooting.md
      - Datasets and models:
          - docs/reference/registering.md
          - docs/reference/values.md
          - docs/reference/folder-rules.md
          - docs/reference/data-rules.md
          - docs/reference/training-jobs.md
          - docs/reference/score-methods.md
          - docs/reference/access-rules.md
          - docs/reference/web-page.md
      - Translations and proofs:
          - docs/reference/translators.md
          - docs/reference/translation-matrix.md
          - docs/reference/certificate.md
          - docs/reference/pretrained-models.md
          - docs/reference/predictions.md
          - docs/reference/proofs.md
      - Other tools:
          - docs/reference/inbox.md
          - docs/reference/webhook-events.md
          - docs/reference/hub-api.md
          - docs/reference/mlflow-plugin.md
          - docs/reference/mlaas-api.md
      - Running a registry:
          - docs/reference/local-registry.md
          - docs/reference/sign-in.md
          - docs/reference/kubernetes.md
          - docs/reference/doctor.md
          - docs/reference/function-images.md
          - docs/reference/faas-platform.md
          - docs/reference/job-runner.md
          - docs/reference/object-stores.md
          - docs/reference/ledger-operations.md
          - docs/reference/telemetry.md
          - docs/reference/backups.md
          - docs/reference/quotas.md
          - docs/reference/erased-data.md
          - docs/reference/security-boundaries.md
          - docs/reference/upgrade-notes.md
      - Tests and figures:
          - docs/tested.md
          - docs/performance.md
          - docs/scale.md
          - docs/gas.md
  - Project:
      - CHANGELOG.md
      - CONTRIBUTING.md
      - SECURITY.md
