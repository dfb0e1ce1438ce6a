PEERS := $(abspath $(TARGET))/redis-bench

##@ Benchmarks

bench: ## Compare the crates with other libraries. Prints each ratio with its goal: ok or short
	@mkdir -p $(TARGET)
	set -o pipefail; $(CARGO) bench --locked --workspace --bench '*' | tee $(TARGET)/bench.log
	@echo; grep '^ratio ' $(TARGET)/bench.log || { echo "no bench printed a ratio" >&2; exit 1; }

bench-c: ## Compare a check from C with one from Rust
	$(CARGO) bench --locked --package ratelimit-c --bench '*'

bench-http: ## Compare an axum server with a limit, without one, and with tower_governor
	$(CARGO) bench --locked --package ratelimit-tower --bench '*'

bench-host: ## Measure a check through a file beside one in memory and, if redis-server is installed, beside Redis
	$(CARGO) bench --locked --package ratelimit-host --bench host

bench-cluster: ## Measure a check in a process that asks another one, beside a command of Redis
	$(CARGO) bench --locked --package ratelimit-cluster --bench cluster

bench-shared: ## Compare decisions through Redis with a bare script and with other rate limiters
	$(PYTHON) -m venv $(PEERS)/venv
	$(PEERS)/venv/bin/pip install --quiet limits==5.8.0 redis==8.2.1
	npm install --silent --no-audit --no-fund --prefix $(PEERS) rate-limiter-flexible@11.6.2 ioredis@6.2.0
	REDIS_BENCH_NODE=$$(command -v node) REDIS_BENCH_MODULES=$(PEERS) REDIS_BENCH_PYTHON=$(PEERS)/venv/bin/python \
		$(CARGO) bench --locked --package ratelimit-redis --bench redis

bench-node bench-node-web bench-waiting-node: export RELEASE := yes

bench-node: build-npm ## Compare the npm package with others
	node node/test/bench.mjs

bench-node-web: build-npm ## Measure only what a limit costs a JavaScript web server
	node node/test/bench-web.mjs

bench-waiting-node: build-npm ## Compare calls that wait for permits in JavaScript with other packages
	node node/test/bench-waiting.mjs

# Runs the program $(1) of python/benches with an optimized wheel and the requirements $(2).
define bench_python
	$(PYTHON) -m venv $(TARGET)/python/$@
	CARGO_PROFILE_RELEASE_LTO=fat MATURIN_PEP517_ARGS="--locked --features abi3,bench" \
		$(TARGET)/python/$@/bin/pip install --quiet --requirement python/benches/$(2) ./python
	$(TARGET)/python/$@/bin/python python/benches/$(1)
endef

bench-python: ## Compare the Python package with others
	$(call bench_python,check.py,requirements.txt)

bench-python-web: ## Measure only what a limit adds to a request, beside slowapi and Flask-Limiter
	$(call bench_python,web.py,web.txt)

bench-waiting: ## Measure tasks that wait for permits, beside aiolimiter and pyrate-limiter
	$(call bench_python,waiting.py,waiting.txt)

.PHONY: bench bench-c bench-http bench-host bench-cluster bench-shared bench-node bench-node-web bench-waiting-node
.PHONY: bench-python bench-python-web bench-waiting
