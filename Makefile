# make run        runs the straggler scenario
# make lint       checks style, formatting, spelling and types
# make quick      tests the invariants, both executors, closed forms and one command, in about half a minute
# make test       lints, and runs the quick tests of every part
# make test-system runs the costly tests, and those that need processes, a browser or a notebook
# make release-check runs the further cases that a release must pass, and resumes; TESTS=tests/theory runs one part
# make test-slow  runs only the further cases, in hours
# make test-all   runs every test, whole grids and long statistics included
# make docs       builds the pages and the reference into site/; open site/index.html
# make playground builds the classroom page into site/playground/; it needs npm, and `make docs` removes it again
# make notebooks  runs the notebooks and stores their outputs in them, in about ten minutes
# make gallery    writes docs/findings/gallery.md, whose section "Method" has the cost, and then the other findings, in hours
# make benchmark  measures the speed; BEFORE=DIR compares it with another checkout
# make changed-results COMMIT=HASH lists the results that differ from those of that commit, in five minutes
# make validation compares the clock with what was measured, in minutes, and writes docs/findings/validation.md
# Each sets up .venv first, in the versions that requirements.lock names: `make run` with what running needs, the others
# with the tools for tests and pages besides. PYTHON chooses the interpreter of a new .venv, and VENV another folder.
# A Python that is newer than the lock gets the versions that pyproject.toml allows, and no type check.
PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
RUNS := $(VENV)/runs
READY := $(VENV)/installed
CONSTRAINTS := $(VENV)/constraints.txt
PIP := $(BIN)/python -m pip install --quiet --disable-pip-version-check --constraint $(CONSTRAINTS)

# networkx excludes 3.14.1. Python 2 can parse this test too.
SUPPORTED = import platform, sys, sysconfig; version = sys.version_info; sys.exit(not ( \
	version[:2] >= (3, 11) and version[:3] != (3, 14, 1) and sys.maxsize > 2**32 \
	and platform.python_implementation() == "CPython" and not sysconfig.get_config_var("Py_GIL_DISABLED")))
UNSUPPORTED = gossim needs a standard 64-bit CPython 3.11 or newer, except 3.14.1, and $(PYTHON) is not one; \
	name another, as in: make $(or $(MAKECMDGOALS),run) PYTHON=python3.12

# Every locked package has a wheel up to this version of Python.
IS_LOCKED = $(BIN)/python -c 'import sys; sys.exit(sys.version_info[:2] > (3, 14))'

# These keep their locked versions on every Python, because a new version of a linter reports new faults in old code.
LINTERS = ruff|codespell|import-linter

# On Linux, pip takes a torch with gigabytes of CUDA libraries. Without a GPU, uv fetches the CPU build from PyTorch first.
# If it cannot be reached, pip goes on as usual.
CPU_TORCH = [ "$$(uname)" = Linux ] && ! command -v nvidia-smi > /dev/null && $(PIP) uv \
	&& UV_HTTP_RETRIES=0 UV_HTTP_CONNECT_TIMEOUT=3 $(BIN)/uv pip install --python $(BIN)/python --no-deps --compile-bytecode \
	--torch-backend cpu --constraint $(CONSTRAINTS) torch

# Compiled modules are kept. Without them, each process that a test starts compiles everything again.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: run lint style types quick test test-only test-system release-check test-slow test-all fuzz laws kill docs playground notebooks gallery benchmark changed-results validation lock clean

run: $(RUNS)
	$(BIN)/gossim run scenarios/straggler.yaml
	@echo "To use the command gossim in this shell:  . $(BIN)/activate"

lint: style types

style: $(READY)
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/codespell
	$(BIN)/python -m tools.check_words
	$(BIN)/lint-imports --no-logo

types: $(READY)
	@if $(IS_LOCKED); then echo $(BIN)/mypy; $(BIN)/mypy; \
	else echo "The type check is skipped: it needs the locked packages, and this Python is newer than the lock."; fi

# Tests run in one process per core. JOBS=4 chooses four processes, and JOBS=0 a single one.
JOBS ?= auto
PYTEST = OMP_NUM_THREADS=1 $(BIN)/python -m pytest -n $(JOBS) --dist loadfile -ra

QUICK = tests/properties/test_invariants.py tests/properties/test_communication.py tests/properties/test_executors.py \
	tests/theory/test_limits.py tests/theory/test_times.py tests/theory/test_published_gossip.py \
	tests/unit/cluster/test_stragglers.py tests/product/cli/test_overview.py

# In these targets, `device: auto` means the CPU on every machine.
quick test-only test-system: export CUDA_VISIBLE_DEVICES = -1

quick: $(READY)
	$(PYTEST) -m 'not system and not slow' $(QUICK)

# The type check takes a minute in a fresh clone, so it runs beside the tests.
test: style
	@$(MAKE) --no-print-directory --jobs=2 types test-only

test-only: $(READY)
	$(PYTEST) -m '(not system or new_algorithm) and not slow'

test-system: $(READY)
	$(PYTEST) -m 'system and not new_algorithm and not slow'

# TESTS=tests/theory runs one part.
release-check: $(READY)
	@echo "Left to make test-slow: the tests that install other environments, and the slow cases that this version has not drawn."
	@echo "Tests that lack a program, a data set or a GPU are skipped, and named at the end."
	OMP_NUM_THREADS=1 $(BIN)/python -m tools.release_check --jobs $(JOBS) $(TESTS)

test-slow: $(READY)
	$(PYTEST) -m slow $(TESTS)

test-all: $(READY)
	@echo "This takes hours of processor time. It needs Chromium, pdflatex, Debian's dataset-fashion-mnist, CIFAR-10,"
	@echo "transformers, peft, wandb, tvopt, python3.11 to python3.15 and a GPU."
	@echo "The tests of what is missing are skipped, and named at the end."
	@echo "It downloads several versions of torch, gigabytes each."
	$(PYTEST) -m ''

# Scenarios that nobody thought of, for so many minutes.
MINUTES ?= 10
SEED ?= 0
fuzz: $(READY)
	OMP_NUM_THREADS=1 $(BIN)/python tests/fuzz.py --minutes $(MINUTES) --seed $(SEED)

# The laws on the scenarios of COUNT seeds, at a few seconds each.
FIRST ?= 0
COUNT ?= 100
laws: $(READY)
	OMP_NUM_THREADS=1 $(BIN)/python tests/laws.py --first $(FIRST) --count $(COUNT)

# Runs and sweeps are killed at random points, TIMES times, and have to end in the same tables.
TIMES ?= 100
kill: $(READY)
	OMP_NUM_THREADS=1 $(BIN)/python tests/kill.py --times $(TIMES) --seed $(SEED)

docs: $(READY)
	$(BIN)/python tools/manual/members.py
	$(BIN)/python tools/manual/listings.py
	NO_MKDOCS_2_WARNING=1 $(BIN)/mkdocs build --strict

playground: $(RUNS)
	$(BIN)/python -m gossim.interactive site/playground

notebooks: $(READY)
	OMP_NUM_THREADS=1 $(BIN)/python -m tools.run_notebooks

gallery: $(READY)
	$(BIN)/python -m tools.gallery
	$(BIN)/python -m tools.finding runs/finding
	$(BIN)/python -m tools.finding runs/finding --checks
	cp runs/finding/figures/finding.png runs/finding/*.csv docs/findings/gallery/
	$(BIN)/python -m tools.finding.summary

benchmark: $(READY)
	$(BIN)/python -m benchmarks $(if $(BEFORE),--before $(BEFORE))

changed-results: $(READY)
	OMP_NUM_THREADS=1 $(BIN)/python -m tools.changed_results $(COMMIT) $(ALGORITHMS)

validation: $(READY)
	OMP_NUM_THREADS=1 $(BIN)/python -m benchmarks.validation

$(RUNS): requirements.lock pyproject.toml
	@$(PYTHON) -c '$(SUPPORTED)' 2> /dev/null || { echo "$(UNSUPPORTED)"; exit 2; }
	@[ "$$(uname)" != Darwin ] || { [ "$$(uname -m)" = arm64 ] && [ "$$(sw_vers -productVersion | cut -d. -f1)" -ge 14 ]; } \
		|| { echo "The locked PyTorch needs macOS 14 or newer on Apple silicon; see docs/guides/install.md"; exit 2; }
	@echo "Installing gossim in $(VENV), which takes a few minutes."
	[ -e $(BIN)/pip ] || $(PYTHON) -m venv $(VENV)
	@if $(IS_LOCKED); then cp requirements.lock $(CONSTRAINTS); \
	else echo "This Python is newer than requirements.lock, so it gets the newest versions that pyproject.toml allows."; \
		grep -E '^($(LINTERS))==' requirements.lock > $(CONSTRAINTS); fi
	$(PIP) hatchling editables
	@$(CPU_TORCH) > /dev/null 2>&1 || true
	$(PIP) --no-build-isolation --editable .
	@touch $(RUNS)

$(READY): $(RUNS)
	$(PIP) --no-build-isolation --editable '.[dev]'
	@touch $(READY)

# Resolves pyproject.toml afresh, for the oldest Python. The libraries of CUDA are left to the build of torch.
lock: $(READY)
	echo torch==2.13.0 | $(BIN)/uv pip compile --quiet --no-header --no-annotate --constraints - --extra dev \
		--python-version 3.11.0 --python-platform x86_64-manylinux_2_28 pyproject.toml > requirements.all
	{ grep '^#' requirements.lock && grep -Ev '^(cuda-|nvidia-|triton=)' requirements.all; } > requirements.new
	mv requirements.new requirements.lock && rm requirements.all

clean:
	rm -rf .venv site
