# make run        runs the straggler scenario
# make lint       checks style, formatting, spelling and types
# make test       lints, then runs the quick tests
# make test-system runs those that need processes, a browser or a notebook
# make test-all   runs every test, whole grids and long statistics included
# make docs       builds the pages and the reference into site/; open site/index.html
# make playground builds the classroom page into site/playground/; it needs npm, and `make docs` removes it again
# make notebooks  runs the notebooks and writes their pages into docs/notebooks/, in about ten minutes
# make gallery    writes docs/gallery.md, whose section "Method" has the cost, and then the ranking and the maps, in hours
# make benchmark  measures the speed; BEFORE=DIR compares it with another checkout
# make validation compares the clock with what was measured, in minutes, and writes docs/validation.md
# Each sets up .venv first, in the versions that requirements.lock names: `make run` with what running needs, the others
# with the tools for tests and pages besides. PYTHON chooses the interpreter (3.11 or newer).
PYTHON ?= python3
BIN := .venv/bin
RUNS := .venv/runs
READY := .venv/installed
PIP := $(BIN)/python -m pip install --quiet --disable-pip-version-check

# On Linux, pip takes a torch with gigabytes of CUDA libraries. Without a GPU, uv fetches the CPU build from PyTorch first.
# If it cannot be reached, pip goes on as usual.
CPU_TORCH = [ "$$(uname)" = Linux ] && ! command -v nvidia-smi > /dev/null && $(PIP) --constraint requirements.lock uv \
	&& UV_HTTP_RETRIES=0 UV_HTTP_CONNECT_TIMEOUT=3 $(BIN)/uv pip install --python $(BIN)/python --no-deps --compile-bytecode \
	--torch-backend cpu --constraint requirements.lock torch

# Compiled modules are kept. Without them, each process that a test starts compiles everything again.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: run lint test test-system test-all fuzz kill docs playground notebooks gallery benchmark validation lock clean

run: $(RUNS)
	$(BIN)/gossim run scenarios/straggler.yaml
	@echo "To use the command gossim in this shell:  . $(BIN)/activate"

lint: $(READY)
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/codespell
	$(BIN)/python docs/check_words.py
	$(BIN)/lint-imports --no-logo
	$(BIN)/mypy

# JOBS=4 runs tests in four processes. Each costs some 20 u of processor time more, for imports and shared runs.
JOBS ?= 0
PYTEST = OMP_NUM_THREADS=1 $(BIN)/python -m pytest -n $(JOBS) --dist loadfile -ra

test: lint
	$(PYTEST)

test-system: $(READY)
	$(PYTEST) -m 'system and not slow'

test-all: JOBS = auto
test-all: $(READY)
	@echo "This takes about an hour of processor time. It needs Chromium, Debian's dataset-fashion-mnist, CIFAR-10, wandb,"
	@echo "python3.11 to python3.13 and a GPU; the tests of what is missing are skipped, and named at the end."
	@echo "It downloads several versions of torch, gigabytes each."
	$(PYTEST) -m ''

# Scenarios that nobody thought of, for so many minutes.
MINUTES ?= 10
SEED ?= 0
fuzz: $(READY)
	OMP_NUM_THREADS=1 $(BIN)/python tests/fuzz.py --minutes $(MINUTES) --seed $(SEED)

# Runs and sweeps are killed at random points, TIMES times, and have to end in the same tables.
TIMES ?= 100
kill: $(READY)
	OMP_NUM_THREADS=1 $(BIN)/python tests/kill.py --times $(TIMES) --seed $(SEED)

docs: $(READY)
	$(BIN)/python docs/hooks/members.py
	NO_MKDOCS_2_WARNING=1 $(BIN)/mkdocs build --strict

playground: $(RUNS)
	$(BIN)/python -m gossim.interactive site/playground

notebooks: $(READY)
	OMP_NUM_THREADS=1 $(BIN)/python analysis/notebook_pages.py

gallery: $(READY)
	$(BIN)/python analysis/gallery.py
	$(BIN)/gossim rank --small
	cp runs/ranking_small/ranking.html runs/ranking_small/ranking.png docs/gallery/
	$(BIN)/python -m benchmarks.maps runs/maps
	cp runs/maps/figures/maps.png docs/gallery/map.png
	cp runs/maps/maps.csv docs/gallery/map.csv

benchmark: $(READY)
	$(BIN)/python -m benchmarks $(if $(BEFORE),--before $(BEFORE))

validation: $(READY)
	OMP_NUM_THREADS=1 $(BIN)/python -m benchmarks.validation

$(RUNS): requirements.lock pyproject.toml
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' \
		|| { echo "gossim needs Python 3.11 or newer; name one with: make PYTHON=python3.12 ..."; exit 2; }
	@[ "$$(uname)" != Darwin ] || { [ "$$(uname -m)" = arm64 ] && [ "$$(sw_vers -productVersion | cut -d. -f1)" -ge 14 ]; } \
		|| { echo "The locked PyTorch needs macOS 14 or newer on Apple silicon; see docs/install.md"; exit 2; }
	@echo "Installing gossim in .venv, which takes a few minutes."
	$(PYTHON) -m venv .venv
	$(PIP) --constraint requirements.lock hatchling editables
	@$(CPU_TORCH) > /dev/null 2>&1 || true
	$(PIP) --constraint requirements.lock --no-build-isolation --editable .
	@touch $(RUNS)

$(READY): $(RUNS)
	$(PIP) --requirement requirements.lock
	@touch $(READY)

# Resolves pyproject.toml afresh in an empty environment and writes down what it got.
lock:
	rm -rf .venv-lock && $(PYTHON) -m venv .venv-lock
	.venv-lock/bin/python -m pip install --quiet torch==2.13.0 setuptools
	.venv-lock/bin/python -m pip install --quiet '.[dev]'
	sed -n '/^#/p' requirements.lock > requirements.new
	.venv-lock/bin/python -m pip freeze --all --exclude gossim --exclude pip | sed 's/+cpu//' >> requirements.new
	mv requirements.new requirements.lock && rm -rf .venv-lock

clean:
	rm -rf .venv .venv-lock site
