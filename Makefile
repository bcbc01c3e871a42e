## Everyday targets
# The others are in tools/make. Everything is installed inside the checkout: .venv, .make and node_modules.
PYTHON ?= python3
BIN := .venv/bin
SHARED_CACHE := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/polyshare-checkouts
export PATH := $(CURDIR)/$(BIN):$(CURDIR)/node_modules/.bin:$(PATH)
# uv and Node trust the machine's certificates, as pip does, not only their own lists.
export UV_SYSTEM_CERTS ?= 1
export NODE_USE_SYSTEM_CA ?= 1
# Benchmarks and earlier releases import ONNX Runtime too, which otherwise reports usage to its maker.
export ORT_DISABLE_TELEMETRY ?= 1
NPM := SSL_CERT_DIR=$${SSL_CERT_DIR:-/etc/ssl/certs} npm
# Some images turn the cache of compiled modules off. Every command would then take twice as long to start.
unexport PYTHONDONTWRITEBYTECODE
.DEFAULT_GOAL := help

BOOTSTRAP := $(PYTHON) requirements/bootstrap.py
INSTALL := $(BOOTSTRAP) install
WITH_PIP_SETTINGS := $(BOOTSTRAP) run
INSTALL_PROGRAMS := $(WITH_PIP_SETTINGS) $(BIN)/python requirements/programs.py

# Windows has no uname.
SYSTEM := $(if $(filter Windows_NT,$(OS)),Windows,$(shell uname -s))
ifneq ($(SYSTEM),Linux)
ifneq ($(filter-out help,$(MAKECMDGOALS)),)
$(error A registry needs Linux. Open this folder in its dev container, and run make there. docs/install.md explains this, and how to install only the client)
endif
endif

help:  ## list the targets
	@sed -nE 's/^## (.*)/\n\1/p; s/^([a-z0-9-]+):.*## /  \1\t/p' $(MAKEFILE_LIST) | expand -t 32

setup: .make/python  ## install polyshare in this checkout (.venv)

setup-dev: .make/dev .make/node  ## install the tests' dependencies too

demo: setup  ## examples/quickstart.sh on a temporary registry (KEEP=1 leaves it running)
	$(WITH_PIP_SETTINGS) examples/demo.sh examples/quickstart.sh

demo-polyglot: setup  ## compare scikit-learn, XGBoost, TensorFlow and PyTorch on one task (downloads 3 GB)
	$(WITH_PIP_SETTINGS) examples/demo.sh python examples/polyglot.py

# A file's tests share their servers, so each file goes to one worker. After a worker's crash, pytest-xdist would wait for ever
# (pytest-xdist#784), so the run then ends.
PYTEST := $(BIN)/pytest -n auto --dist loadfile --no-loadscope-reorder --max-worker-restart 0
# Tests often wait for the processes that they start: on small machines, two workers share a core.
WORKERS ?= $(shell n=$$(getconf _NPROCESSORS_ONLN); echo $$((n < 5 ? 2 * n : n)))

test: .make/dev  ## the quick tests, and one training on a real registry (PART=client, for example, selects those of one part)
	$(WITH_PIP_SETTINGS) $(PYTEST) -n $(WORKERS) -m 'not slow and not exhaustive' --junit-xml .make/durations/$@.xml $(PART:%=tests/unit/%) $(TESTS)

test-slow: setup-dev .make/stores  ## the tests that need servers, sandboxes or environments (TESTS=… selects some)
	$(WITH_PIP_SETTINGS) $(PYTEST) -n $(WORKERS) -m 'slow and not exhaustive' --timeout 900 --junit-xml .make/durations/$@.xml $(TESTS)

# The modules that a client on Windows never runs. In all others, mypy finds the names that Windows lacks.
NOT_ON_WINDOWS := ^functions/ polyshare/(registry|page|toolkit/observer|toolkit/programs|runner/local)/ stack/(?!folder/layout). \
  jobs/(local/|row_search/__main__|argo/offline|launcher/(child|repeatable)|files|outputs) sandbox/(isolation/|supervision/|environment|install) data/preview isolated_find serving/hook

lint: setup-dev  ## style, types for Linux and for Windows, and the layers of imports
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	node_modules/.bin/biome ci --error-on-warnings
	$(BIN)/mypy --cache-dir '$(SHARED_CACHE)/mypy-linux'
	$(BIN)/mypy --platform win32 --cache-dir '$(SHARED_CACHE)/mypy-win32' --follow-imports silent $(NOT_ON_WINDOWS:%=--exclude '%')
	$(BIN)/lint-imports

# The manual links to these files, so the site contains them too.
MANUAL := README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md LICENSE docs examples infra contracts/README.md harness/skips.py tests/infra/platform/conftest.py \
  shared/polyshare/verify/javascript/verify.html shared/polyshare/runner/translation/certificate.schema.json \
  benchmarks/recorded.json shared/polyshare/stack/doctor/parts.toml shared/polyshare/core/domain/signature.py

docs: .make/zensical .make/node  ## build the manual as a site with search in .make/site, and check its links
	@rm -rf .make/manual && mkdir .make/manual
	@git ls-files -z --cached --others --exclude-standard $(MANUAL) | xargs -0 cp --parents -t .make/manual
	@cp node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js .make/manual
	.make/zensical/bin/zensical build --strict --clean
	@echo "to read it: python3 -m http.server --bind 127.0.0.1 --directory .make/site 8001"

generate: setup-dev contracts  ## write all derived files: references, OpenAPI, schema, triggers, verifier, matrix, verdicts, ABI and gas
	cd shared/polyshare/verify/javascript && $(NPM) ci --no-audit --no-fund --loglevel=error && node build.mjs
	$(BIN)/python -m tools.generate

include $(addprefix tools/make/,cluster.mk tests.mk suites.mk locks.mk install.mk)
-include contracts/contracts.mk

# No target with a plain name is a file.
.PHONY: $(shell sed -nE 's/^([a-z0-9-]+):.*/\1/p' $(MAKEFILE_LIST))
