## The ledger's contracts
# `make setup-dev` installs forge and the compiler; these targets work offline.
FORGE := node_modules/.bin/forge

contracts: .make/node  ## compile the contracts and update derived files (ABI and bytecode, test vectors, gas)
	$(BIN)/python contracts/tools/derive.py
	FOUNDRY_PROFILE=quick WRITE_VECTORS=true $(FORGE) test --match-contract VectorsTest
	$(MAKE) gas

gas: .make/node  ## measure gas; update the snapshot and the table in contracts/README.md
	FOUNDRY_PROFILE=quick $(FORGE) test --isolate --match-contract GasTest
	$(BIN)/python contracts/tools/gas_table.py

test-contracts: .make/node  ## test the contracts, with 10,000 runs of each fuzz test and invariant
	FOUNDRY_PROFILE=test $(MAKE) test-contracts-now

test-contracts-quick: .make/node  ## the same with fewer runs, as in CI
	FOUNDRY_PROFILE=quick $(MAKE) test-contracts-now

# Tests use the committed bytecode, so first check that it is up to date.
test-contracts-now:
	$(BIN)/python contracts/tools/derive.py --check
	$(FORGE) test --no-match-contract GasTest
	FORGE_SNAPSHOT_CHECK=true $(FORGE) test --isolate --match-contract GasTest
	$(BIN)/python contracts/tools/gas_table.py --check
