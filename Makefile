# `make` lists the targets with the text after their ##. scripts/steps.py says what each test and check runs.
SHELL := bash
.DEFAULT_GOAL := help
# scripts/run.py runs steps at the same time itself.
.NOTPARALLEL:

CARGO ?= cargo
PYTHON ?= python3
PREFIX ?= /usr/local
TARGET := $(or $(CARGO_TARGET_DIR),target)
# The tests set RATELIMIT_BUILT. Then `demo` and `install` use the files in that folder, and build nothing.
BUILT := $(or $(RATELIMIT_BUILT),$(TARGET)/release)
VERSION := $(shell sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)
RUN := $(PYTHON) scripts/run.py
# The name of a log reaches the program as it is. Neither make nor the shell expands it.
override LOG := $(value LOG)
export LOG

##@ Start

help: ## List the targets
	@awk 'BEGIN { FS = ":[^#]*## " } /^##@/ { print "\n" substr($$0, 5) } \
		/^[a-z][a-z-]*:.*## / { printf "  make %-23s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

demo: ## Test three limits on a made-up log, or on yours with LOG=FILE
ifndef RATELIMIT_BUILT
	@command -v $(CARGO) >/dev/null || { echo "needs Rust: see https://rustup.rs" >&2; exit 1; }
	$(CARGO) build --locked --release --package ratelimit-cli --no-default-features
endif
	@mkdir -p $(TARGET)/demo
	@test -n "$$LOG" || $(PYTHON) tests/data/generate_log.py --output $(TARGET)/demo/access.log
	"$(BUILT)/ratelimit" replay --plot $(TARGET)/demo/plot.svg --limit 100/minute --limit "sliding 30/10s" \
		--limit "bucket 20 + 1/s; 2000/hour" -- "$${LOG:-$(TARGET)/demo/access.log}"
	@echo; echo "The plot is $(TARGET)/demo/plot.svg."

demo-shared: build-wheel ## Start Redis and three web workers, and show that they allow one limit together
	@command -v redis-server >/dev/null || $(RUN) --tools test-redis
	$(TARGET)/python/venv/bin/python examples/shared-workers/demo.py

playground: build-javascript ## Build the page that shows limits at work, and serve it on 127.0.0.1 (PORT, or a free one)
	node node/playground/build.mjs "$(TARGET)/playground"
	node node/playground/serve.mjs "$(TARGET)/playground" "$(or $(PORT),0)"

docs: check-docs ## Build the documentation site, with API references and the playground, in target/site
	@echo "To view it, run this and open http://127.0.0.1:8000/"
	@echo "  $(PYTHON) -m http.server --bind 127.0.0.1 --directory $(TARGET)/site"

test: ## Test Rust, C, Python and JavaScript, with Redis
	@$(RUN) test

test-all: ## Run every test
	@$(RUN) test test-rest

check: ## Check format, lints, types, documentation and generated files. Changes nothing
	@$(RUN) check

tools: ## Install what `make test` needs, with sudo or brew. FOR=test-rest names other targets
	@$(RUN) --tools $(or $(FOR),test)

fix: fix-node ## Format the code and write the generated files: vectors and C headers
	$(PYTHON) tests/reference/generate.py
	$(CARGO) xtask header
	@$(RUN) format

fix-node: ## Write what the JavaScript of the npm package shares with its Rust
	RATELIMIT_WRITE=1 $(CARGO) test --locked --package ratelimit-javascript --all-features border

##@ Packages

# Not built as a Rust library too: that would turn off optimization across crates, and a check would take 10 % longer.
library: ## Build the C library
	$(CARGO) rustc --locked --release --package ratelimit-c --lib --crate-type cdylib,staticlib

# Under sudo there is no cargo, as a rule. Then what `make library` has built is installed.
install: $(if $(RATELIMIT_BUILT),,$(if $(shell command -v $(CARGO);),library)) ## Install the C library to PREFIX (/usr/local). DESTDIR is put before it
	DESTDIR="$(DESTDIR)" bindings/c/install/install.sh "$(BUILT)" "$(VERSION)" "$(PREFIX)"

npm: build-javascript ## Pack the npm package with this platform's addon, as one archive in target/npm
	$(CARGO) build --locked --release --package ratelimit-node
	rm -rf "$(TARGET)/npm"
	RATELIMIT_BUILT="$(BUILT)" node node/test/pack.mjs "$(TARGET)/npm"

release-check: ## Build and pack everything as for a release, and test that. Publishes nothing
	@RELEASE=yes $(RUN) release-check

##@ Parts of `make test`

test-rust: ## The crates
test-rust-docs: ## The Rust examples in comments and pages
test-redis: ## The Redis store, with servers that the tests start
test-c: ## C and C++ programs, and the declarations as other languages read them
test-c-install: ## The installed C library, found by pkg-config and CMake
test-python: ## The wheel
test-python-web: ## Its web limits, in real servers
test-python-types: ## Its stubs, and the released Python programs
test-javascript: ## The npm package in Node.js, as addon and as WebAssembly
test-javascript-stores: ## Its limits in Redis and clusters
test-javascript-folder: ## Its limits in a folder
test-javascript-pages: ## The JavaScript examples in pages
test-web: ## One table of requests against the web frameworks of Rust, Python and JavaScript
test-command: ## The command's released flags, and the console examples in pages
test-model: ## The model in Python that writes the vectors
test-scripts: ## The scripts that run these tests

##@ What `make test-all` adds

test-rest: ## All of these
test-go: ## The Go module
test-java: ## The Java library
test-web-languages: ## The table of requests against servers in Go and Java
test-ruby: ## Ruby over the C library
test-php: ## PHP over the C library
test-luajit: ## LuaJIT and nginx over the C library
test-languages-page: ## The examples for these three
test-runtimes: ## The npm package in Bun, Deno, workerd, Next and Chromium
test-wasi: ## The command as WebAssembly
test-c-memory: ## The C programs with clang, sanitizers and valgrind
test-no-std: ## Core without the standard library
test-loom: ## Every order in which two threads can meet in the table
test-valkey: ## The Redis store with Valkey
test-redis-proxy: ## The Redis store behind twemproxy
test-postgres: ## A store of one's own in PostgreSQL
test-cluster: ## Processes that share a limit, killed, paused and disconnected
test-cluster-model: ## Every order of events for the rules of the cluster store

test-%:
	@$(RUN) $@
check-%:
	@$(RUN) $@
build-%:
	@$(RUN) $@

.PHONY: help demo demo-shared playground docs test test-all check tools fix fix-node library install npm release-check
include tests/rules.mk benches/rules.mk
