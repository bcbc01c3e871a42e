## Suites outside CI, and benchmarks

test-release: setup-dev  ## run the suites outside CI that haven't passed on this commit yet (SUITES=… selects some, SUITES=--status only lists)
	$(BIN)/python -m tools.suites $(SUITES)

test-changed: setup-dev .make/stores  ## the tests outside CI that cover your uncommitted changes (CHANGED=… names folders, or --since COMMIT)
	$(BIN)/python -m tools.suites.changed $(CHANGED)

bench: setup-dev .make/bench .make/stores  ## the benchmarks, as ratios against peers in the same run; fails if a ratio got worse
	.venv-bench/bin/python -m benchmarks $(BENCH)

test-exhaustive: setup-dev .make/stores  ## the variants of CI's tests, and the tests that are too large for it (TESTS=… selects some)
	$(BIN)/pytest -m exhaustive --timeout 3600 $(TESTS)

test-translation: setup-dev  ## every kind of model translated, wrong conversions refused, hostile files contained (see docs/reference/translation-matrix.md)
	$(BIN)/pytest -m '' --timeout 3600 tests/translation

test-gpu: $(if $(KIT),,setup-dev)  ## programs for GPUs from training to prediction, and two ratios of speed; on the CPU if there is no GPU (KIT=… needs no package index)
ifdef KIT
	$(PYTHON) tools/gpu_kit.py test $(KIT) $(TESTS)
else
	$(WITH_PIP_SETTINGS) $(BIN)/pytest -m '' tests/gpu $(TESTS)
endif

gpu-kit: setup-dev  ## the new folder KIT=…, for test-gpu on a machine with PyTorch and the Python FOR=3.12
	$(WITH_PIP_SETTINGS) $(BIN)/python tools/gpu_kit.py pack $(KIT) $(FOR)

test-tables: setup-dev  ## 2,000 generated tables trained, translated and predicted, and all estimators of scikit-learn translated
	$(BIN)/python -m tests.translation.tables --cases 2000
	$(BIN)/python -m tests.translation.tables.all_estimators
	$(BIN)/python -m tests.translation.tables.recorded_scores

test-simulation: setup-dev  ## 10,000 seeded histories of the whole flow over faulty fakes
	$(BIN)/python -m tests.seeded.simulation --histories 10000 $(TESTS)

test-guarantees: setup-dev  ## 10,000 seeded histories of aliases, recalls and restores, with real followers: 2 to 3 hours on 2 cores
	$(BIN)/python -m tests.seeded.guarantees --histories 10000 $(TESTS)

test-faults: setup-dev  ## 100 rounds of kill -9 of real processes under load
	$(BIN)/python -m tests.seeded.faults --rounds 100

test-qbft: setup-dev .make/geth-quorum  ## the ledger's tests on a QBFT network of four validators (needs go and gcc, and 2 minutes to build it once)
	$(BIN)/python -m tests.infra.qbft.network $(BIN)/pytest tests/ports -k qbft
	$(BIN)/pytest -s tests/infra/qbft

test-witness: setup-dev .make/witness/litewitness  ## test the ledger's log with the third-party witness litewitness (needs go, and 2 minutes to build it once)
	$(BIN)/pytest -rs tests/integration/test_witness.py

test-keycloak: setup-dev .make/keycloak/bin/kc.sh  ## sign-in of command line and page at Keycloak (needs Java 17, Maven and Chromium)
	$(BIN)/pytest -rs -m '' --timeout 900 tests/e2e/test_keycloak.py

test-clients: setup-dev  ## the main job with the standard HTTP clients of Java, Go and Node, and a generated Java client (needs Java 17, Maven and go)
	$(BIN)/pytest --timeout 1800 tests/infra/clients

test-podman: setup-dev  ## jobs in podman or docker, also in place of bubblewrap (needs one of them, and busybox-static)
	$(BIN)/pytest -rs -m '' --timeout 900 tests/ports/test_sandbox_container.py

test-cloud-stores: .make/terraform/ready .make/cloud-providers/ready  ## the Terraform modules for stores in Azure and Google Cloud, with mocked providers (550 MB)
	PATH="$(TERRAFORM)/bin:$$PATH" PROVIDERS="$(CURDIR)/.make/cloud-providers/plugins" infra/terraform/test.sh modules/azure-store modules/google-store

test-arm64: .make/dev  ## the client, the verifier and predictions on arm64, under emulation (needs qemu-user-static and mmdebstrap)
	$(BIN)/pytest -rs --timeout 1800 tests/systems/arm64

test-windows: .make/windows/ready  ## every command of the client, and tests/systems/portable, with Windows's Python under Wine (needs wine, wine64 and binutils)
	$(BIN)/pytest -m '' --timeout 1800 tests/systems/windows $(TESTS)
