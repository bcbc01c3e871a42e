## Lock files

LOCK := $(BIN)/uv pip compile -q --universal --generate-hashes --no-emit-index-url --python-version 3.11 --no-annotate \
  --custom-compile-command 'make lock' --only-binary :all:

lock: .make/dev  ## resolve requirements/*.txt anew
	$(LOCK) pyproject.toml --all-extras --group dev -o requirements/dev.txt
	$(LOCK) -c requirements/dev.txt --group setup -o requirements/setup.txt
	echo pip | $(subst 3.11,3.10,$(LOCK)) - -o requirements/pip.txt
	$(LOCK) -c requirements/dev.txt --group programs -o requirements/programs.txt
	$(LOCK) -c requirements/dev.txt pyproject.toml --extra embedded --extra predict -o requirements/embedded.txt
	$(LOCK) -c requirements/dev.txt pyproject.toml --extra cluster -o requirements/cluster.txt
	$(LOCK) -c requirements/dev.txt -c requirements/setup.txt pyproject.toml --extra predict --extra ledger --group portable -o requirements/portable.txt
	$(LOCK) pyproject.toml --all-extras --group bench -o requirements/bench.txt
	$(LOCK) --group docs -o requirements/docs.txt
	$(LOCK) --no-deps --group data -o requirements/data.txt
	$(LOCK) --group generator -o requirements/generator.txt
	$(LOCK) --group original -o requirements/original.txt
	$(LOCK) --group oldest-runtime -o requirements/oldest-runtime.txt
	$(LOCK) --only-binary :none: --group formats -o requirements/formats.txt
	$(LOCK) --group inference --override requirements/inference.overrides -o requirements/inference.txt
	$(LOCK) --group kserve-storage -o requirements/kserve-storage.txt
	$(LOCK) --group datasets -o requirements/datasets.txt
	$(LOCK) --group transformers --override shared/environments/translator-torch/overrides.txt -o requirements/transformers.txt
	$(LOCK) pyproject.toml --extra functions --extra postgres --extra telemetry --extra inbox --extra azure --extra google --extra cluster -o requirements/functions.txt
	$(LOCK) -c requirements/functions.txt pyproject.toml --extra functions --extra postgres --extra telemetry --extra inbox --extra azure --extra google --extra tables -o requirements/page.txt
	$(LOCK) -c requirements/dev.txt pyproject.toml --extra predict --extra telemetry -o requirements/serve.txt
	$(LOCK) pyproject.toml --extra functions --extra postgres --extra telemetry --extra ledger -o requirements/ledger.txt
	CONDA_SUBDIR=linux-aarch64 $(BIN)/python requirements/programs.py --lock $(CI_PYTHON)
	$(BIN)/python requirements/programs.py --lock $(PROGRAMS) $(TERRAFORM_PROGRAMS) $(CI_PYTHON)
	CONDA_SUBDIR=win-64 $(BIN)/python requirements/programs.py --lock $(CI_PYTHON)
	LOCK_NAME=newest-python $(BIN)/python requirements/programs.py --lock $(NEWEST_PYTHON)
	LOCK_NAME=cloud-providers $(BIN)/python requirements/programs.py --lock $(CLOUD_PROVIDERS)
	LOCK_NAME=cluster $(BIN)/python requirements/programs.py --lock kubernetes coredns etcd traefik

ENVIRONMENT = shared/environments/$(NAME)
# A translator gets the versions of its framework's trainer, so that it can load what that saved.
TRAINER_LOCK = $(wildcard $(patsubst translator-%,shared/environments/trainer-%/requirements.txt,$(filter translator-%,$(NAME))))

lock-environment: .make/dev  ## lock the packages of the job environment NAME, a folder in shared/environments (UPGRADE=1 takes the newest)
	@test -f $(ENVIRONMENT)/requirements.in || { echo "set NAME to one of:" $$(ls shared/environments/*/requirements.in | cut -d/ -f3); exit 1; }
	$(LOCK) --no-header $(ENVIRONMENT)/requirements.in -o $(ENVIRONMENT)/requirements.txt $(if $(UPGRADE),--upgrade) \
	  $(addprefix --override ,$(wildcard $(ENVIRONMENT)/overrides.txt)) $(addprefix --constraint ,$(TRAINER_LOCK))
