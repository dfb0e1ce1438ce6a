MEASURE := PYTHONPATH=scripts $(PYTHON) benches/measure.py

##@ Benchmarks. Each writes its table in docs/performance.md

bench: ## Run all comparisons. Needs Linux and an idle machine
	@$(MEASURE)

bench-build: ## Only build what they need
	@$(MEASURE) --build

bench-rust: ## A check in Rust
bench-http: ## A request to an axum server
bench-python: ## The Python package
bench-python-web: ## What a limit adds to a request in FastAPI and Flask
bench-node: ## The npm package, and the size of a worker
bench-node-web: ## What a limit adds to a request in Express and Fastify
bench-shared: ## The file store, a cluster and Redis
bench-c: ## The languages that call the C library
bench-replay: ## A replay of a million lines

bench-%:
	@$(MEASURE) $*

.PHONY: bench bench-build
