CORE := --package ratelimit-core
HOST = $(shell rustc -vV | sed -n 's/^host: //p')
MUTANTS := 27.1.0
INSTALL_MUTANTS = $(CARGO) mutants --version 2>/dev/null | grep -q ' $(MUTANTS)$$' || $(CARGO) install --locked cargo-mutants@$(MUTANTS)
BREAK = $(CARGO) mutants $(CORE) --jobs 2
FUZZ := 0.13.2
SECONDS_EACH ?= 60

##@ Longer runs

mutants: ## List small changes of core that no test finds. Hours, or a part with ARGS='--shard 1/8'
	@$(INSTALL_MUTANTS)
	@mkdir -p $(TARGET)
	@# The fastest tests find most changes. The others run for the rest. Status 3: some changes never end.
	$(BREAK) --config tests/mutants/no_std.toml --no-default-features --output $(TARGET)/no-std --timeout 180 \
		$(addprefix --cargo-arg=--test=,api allocation) $(ARGS) || [ $$? = 3 ]
	$(BREAK) --config tests/mutants/core.toml --output $(TARGET) --timeout 20 \
		--cargo-arg=--test=api $(ARGS) -- -- vectors:: facts:: || true
	$(BREAK) --config tests/mutants/core.toml --output $(TARGET) --iterate --timeout 180 --cargo-arg=--lib \
		$(addprefix --cargo-arg=--test=,api allocation) $(ARGS) || [ $$? = 3 ]

mutants-driver: ## The same for failure handling, judged by the simulation. Hours, or a part with ARGS='--shard 0/9'
	@$(INSTALL_MUTANTS)
	@mkdir -p $(TARGET)
	RATELIMIT_SEED=0 SEEDS=$(or $(SEEDS),600) $(BREAK) --config tests/mutants/driver.toml --output $(TARGET) --timeout 240 \
		--sharding round-robin $(addprefix --cargo-arg=--test=,api simulation) $(or $(ARGS),--shard 0/1) || [ $$? = 3 ]

fuzz: ## Test core, the C functions and the cluster's frames with random input, SECONDS_EACH (60) seconds for each target
	rustup toolchain install nightly --profile minimal --no-self-update
	@$(CARGO) fuzz --version 2>/dev/null | grep -q ' $(FUZZ)$$' || $(CARGO) install --locked cargo-fuzz@$(FUZZ)
	for crate in core bindings/c stores/cluster; do \
		(cd $$crate && for target in $$($(CARGO) fuzz list); do \
			$(CARGO) +nightly fuzz run $$target -- -max_total_time=$(SECONDS_EACH) || exit 1; \
		done) || exit 1; \
	done

miri: ## Run tests of core and the C functions in an interpreter that finds undefined behaviour
	rustup toolchain install nightly --profile minimal --component miri,rust-src --no-self-update
	MIRIFLAGS=-Zmiri-disable-isolation $(CARGO) +nightly miri test --locked --target-dir $(TARGET)/miri $(CORE) --test api contract::
	MIRIFLAGS=-Zmiri-disable-isolation $(CARGO) +nightly miri test --locked --target-dir $(TARGET)/miri \
		--package ratelimit-c --test border

tsan: ## Run the tests with threads under ThreadSanitizer
	rustup toolchain install nightly --profile minimal --component rust-src --no-self-update
	RUSTFLAGS=-Zsanitizer=thread $(CARGO) +nightly test --locked -Zbuild-std --target $(HOST) --target-dir $(TARGET)/tsan \
		$(CORE) --test api threads::

test-latest: ## Test the middleware and clients with the newest frameworks, Python and Node.js LTS
	@CI=true $(RUN) $@

host-kills: ## Kill 1,000 processes that share a limit, and check that nothing is lost
	$(CARGO) test --locked --release --package ratelimit-host --test host -- --ignored --nocapture a_thousand

simulate: export SEEDS := $(or $(SEEDS),$(if $(RATELIMIT_SEED),1,100000))
simulate: ## Simulate store failures and leases with 100,000 new seeds, or SEEDS of them. RATELIMIT_SEED repeats one
	$(CARGO) test --locked --release $(CORE) --test simulation -- invariants leases::seeded

simulate-overload: export SEEDS := $(or $(SEEDS),$(if $(RATELIMIT_SEED),1,5000))
simulate-overload: ## Simulate overloads and the recovery with 5,000 new seeds, or SEEDS of them
	$(CARGO) test --locked --release $(CORE) --test simulation -- overload

simulate-cluster: export SIMULATIONS := $(or $(SIMULATIONS),5000)
simulate-cluster: ## Simulate 5,000 clusters with faults, or as many as SIMULATIONS says
	$(CARGO) test --locked --release --package ratelimit-cluster --lib simulation

search-web: build-venv-all build-wheel build-npm build-c build-examples ## Send 4,000 generated requests from new seeds, or REQUESTS, to each framework or those in ARGS
	WEB_PREFIX="$(abspath $(TARGET))/prefix" $(PYTHON) tests/web/run.py --new --requests $(or $(REQUESTS),4000) $(ARGS)

soak: build-wheel build-npm ## Pause and kill stores and processes, bill jobs against a ledger, and recycle 1,000 workers. Ten minutes; SOAK=--help lists the options
	$(TARGET)/python/venv/bin/python tests/soak/soak.py $(SOAK)

.PHONY: search-web soak mutants mutants-driver fuzz miri tsan test-latest host-kills simulate simulate-overload simulate-cluster
