# Two commands on a fresh machine: `make demo` and `make test`.

SHELL := bash
.DEFAULT_GOAL := help
PYTHON ?= python3
CORES ?= 2
DEVICE ?= cuda
BIN := .venv/bin
READY := .venv/ready
LOCKS := $(addprefix requirements/,base.lock dev.lock torch-cpu.lock torch-cuda.lock torch-cuda12.lock openmmlab.lock)
# The build of torch: auto, cpu, cuda, cuda12 or cuda13. See docs/install.md.
TORCH ?= auto
# A build that is asked for takes the place of the one that is there.
ifeq ($(origin TORCH),command line)
.PHONY: $(READY)
endif

SLURM := munge slurmctld slurmd slurm-client slurm-wlm-basic-plugins slurmdbd slurm-wlm-mysql-plugin mariadb-server \
	bindfs fuse3

.PHONY: help setup demo test test-full test-gpu test-slurm check format docs lock bench clean

help: ## what there is
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 12

setup: $(READY) ## the environment .venv, from the lock files

$(READY): $(LOCKS) pyproject.toml
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' || { echo "make: Python 3.11 or newer is needed; say PYTHON=..."; exit 2; }
	@$(PYTHON) -m venv .venv
	@$(BIN)/python requirements/install.py "$(TORCH)"
	@touch $@

demo: $(READY) ## from rendered videos to a scored report, no data or weights needed
	@$(BIN)/features run --cores $(CORES)

test: check ## all checks and tests
	@$(BIN)/python -m pytest -n $(CORES) --dist worksteal -m "not slow"

test-full: check ## the same with the long proofs
	@$(BIN)/python -m pytest -n $(CORES) --dist worksteal

test-gpu: $(READY) ## compare each network on a GPU with its CPU result, and print throughput
	@$(BIN)/python -m tests.compare_devices --device $(DEVICE)

test-slurm: $(READY) ## whole runs on a SLURM cluster of two nodes on this computer; needs root and Debian
	@dpkg -s $(SLURM) >/dev/null 2>&1 || apt-get install -y --no-install-recommends $(SLURM)
	@$(BIN)/python -m pytest tests/slurm

check: $(READY) ## format, lint, types, imports, Snakemake's lint
	@$(BIN)/ruff format --check --quiet . && $(BIN)/ruff check --quiet .
	@$(BIN)/mypy
	@$(BIN)/snakefmt --check --compact-diff Snakefile rules workflow examples
	@$(BIN)/python -m pytest -q -p no:cacheprovider tests/project/test_layers.py
	@$(BIN)/snakemake --lint

format: $(READY) ## put the code into shape
	@$(BIN)/ruff format --quiet . && $(BIN)/ruff check --quiet --fix . && $(BIN)/snakefmt Snakefile rules workflow examples

docs: $(READY) ## write the generated tables of docs/, config/schema.json and envs/
	@$(BIN)/python -m docs.reference

lock: ## renew the lock files from requirements/*.in (needs uv); then `make docs`
	@requirements/lock

bench: $(READY) ## every benchmark against its baseline; results in bench/results
	@for script in $(filter-out bench/machine.py,$(wildcard bench/*.py)); do $(BIN)/python -m bench.$$(basename $$script .py) || exit 1; done

clean: ## remove the demo's store and work folder
	@rm -rf work store
