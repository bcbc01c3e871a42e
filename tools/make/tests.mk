## Further checks of CI, and coverage

test-demo: .make/newest-python/ready  ## the demo on the newest Python, as in a default container, which refuses namespaces
	VENV=$(CURDIR)/$(<D)/venv tools/without_namespaces.py $(WITH_PIP_SETTINGS) examples/demo.sh examples/quickstart.sh

# On a fresh clone, the tests' workers would download and compile the same packages at the same time.
compile-tests: .make/dev
	$(WITH_PIP_SETTINGS) $(BIN)/python -m harness.machines.large_environments
	$(BIN)/pytest --collect-only >/dev/null || true  # the tests report the errors

# Go's compiler, Terraform and its providers are short-lived, and would spend much of their time collecting garbage.
test-terraform: export GOGC := 400
test-terraform: .make/terraform/ready  ## the Terraform modules and examples: format, validity, tests, lint, READMEs
	PATH="$(TERRAFORM)/bin:$$PATH" PROVIDERS="$(TERRAFORM)/plugins" infra/terraform/test.sh

setup-stores: .make/stores  ## install the emulators of Azure Blob Storage and Google Cloud Storage

test-windows-quick: .make/windows/ready  ## the part of test-windows that CI runs
	$(BIN)/pytest --timeout 900 tests/systems/windows $(TESTS)

# For .ci/run: makes a target, and adds its duration to the file that TIMES names, even if the target fails.
timed/%:
	@began=$$(date +%s); $(MAKE) --no-print-directory $*; code=$$?; \
	  printf '%5d  %s\n' $$(($$(date +%s) - began)) $* >>"$$TIMES"; exit $$code

costs: setup-dev  ## the CPU time of each test of CI, and the number of branches that only it takes (TESTS=… selects some)
	$(WITH_PIP_SETTINGS) $(PYTEST:$(BIN)/pytest=$(BIN)/python -m tools.costs) -n $(WORKERS) --timeout 900 $(TESTS)

# Under coverage, another user can't write the data file, and forked processes can hang.
UNMEASURABLE := --ignore tests/e2e/test_ordinary_user.py \
  --deselect tests/e2e/test_working_copy.py::test_processes_fetch_into_one_folder \
  --deselect tests/unit/runner/sandbox/test_environment.py::test_installation_that_was_killed_leaves_nothing

coverage: setup-dev  ## the lines and branches that the quick and the slow tests reach, also in the processes that they start (TESTS=… selects some)
	$(BIN)/coverage erase
	$(BIN)/coverage run -m $(PYTEST:$(BIN)/%=%) -n $(WORKERS) --timeout 900 $(UNMEASURABLE) $(TESTS); passed=$$?; \
	  $(BIN)/coverage combine -q && $(BIN)/coverage report && exit $$passed
