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
  - Home:
      - README.md
      - docs/README.md
      - examples/README.md
  - Start:
      - docs/tutorials/csv-to-server.md
      - docs/tutorials/pytorch-to-server.md
      - docs/tutorials/sensor-to-server.md
      - docs/tutorials/bucket-to-fleet.md
      - docs/tutorials/model-to-device.md
      - docs/tutorials/photos-to-camera.md
      - docs/tutorials/detector-to-device.md
      - docs/tutorials/site-to-site.md
      - docs/tutorials/join-a-team.md
      - docs/install.md
      - docs/concepts.md
      - docs/scope.md
      - docs/use.md
  - Work:
      - docs/data.md
      - docs/training.md
      - docs/long-trainings.md
      - docs/preprocessing.md
      - docs/answers.md
      - docs/series.md
      - docs/detectors.md
      - docs/recipes.md
      - docs/scores.md
      - docs/evaluations.md
      - docs/scoring-programs.md
      - docs/retraining.md
      - docs/translation.md
      - docs/pretrained.md
      - docs/serving.md
      - docs/deliveries.md
      - docs/folders.md
      - docs/access.md
  - Trust:
      - docs/verify.md
      - docs/agreement.md
      - docs/proofs.md
      - docs/security.md
  - Connect:
      - docs/http.md
      - docs/buckets.md
      - docs/webhooks.md
      - docs/huggingface.md
      - docs/mlflow.md
      - docs/mlaas.md
  - Operate:
      - docs/server.md
      - docs/deploy.md
      - docs/clouds.md
      - docs/stores.md
      - docs/operate.md
      - docs/monitoring.md
      - docs/keys.md
      - docs/backup.md
      - docs/upgrade.md
      - docs/troubleshooting.md
  - Maintain:
      - docs/architecture.md
      - docs/records.md
      - docs/jobs.md
      - docs/toolkit.md
      - docs/tested.md
      - docs/performance.md
  - Reference:
      - docs/reference/commands.md
      - docs/reference/python.md
      - docs/reference/settings.md
      - docs/reference/telemetry.md
      - docs/reference/webhook-events.md
      - docs/reference/translation-matrix.md
      - docs/reference/benchmarks.md
      - Data and training:
          - docs/reference/data-rules.md
          - docs/reference/training-jobs.md
          - docs/reference/gpus.md
          - docs/reference/work-files.md
          - docs/reference/checks.md
          - docs/reference/series-rules.md
          - docs/reference/score-methods.md
          - docs/reference/alias-requirements.md
      - Translation and serving:
          - docs/reference/translators.md
          - docs/reference/descriptions.md
          - docs/reference/certificate.md
          - docs/reference/standalone.md
          - docs/reference/predictions.md
          - docs/reference/model-server.md
      - Trust and privacy:
          - docs/reference/model-privacy.md
          - docs/reference/erasure.md
          - docs/reference/repetitions.md
          - docs/reference/proof-format.md
          - docs/reference/guarantees.md
          - docs/reference/exports.md
      - Interfaces:
          - docs/reference/http-details.md
          - docs/reference/inbox.md
      - Operation:
          - docs/reference/inbox-setup.md
          - docs/reference/store-requirements.md
          - docs/reference/quotas.md
          - docs/reference/scheduling.md
          - docs/reference/ledger.md
          - docs/reference/cluster-checks.md
          - docs/reference/cluster-versions.md
          - docs/reference/other-platforms.md
      - docs/earlier-releases.md
  - Project:
      - CHANGELOG.md
      - CONTRIBUTING.md
      - SECURITY.md
