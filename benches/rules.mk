MEASURE := PYTHONPATH=scripts $(PYTHON) benches/measure.py

##@ Benchmarks. Each writes its table in docs/performance.md or benches/README.md

bench: ## Run all comparisons. Needs Linux and an idle machine
	@$(MEASURE)

bench-build: ## Only build what they need
	@$(MEASURE) --build

bench-traffic: ## A sliding window in memory, under the traffic of simulated clients
bench-memory: ## A check in memory in each language, and start-up time
bench-stress: ## A sliding window in memory whose logs are all long
bench-with-redis: ## A whole request to a real server that counts in Redis
bench-added: ## What middleware that counts in memory adds to an allowed and to a denied request
bench-imports: ## The import of each middleware, with its first request
bench-large: ## A route with its own limit in applications with 500 routes
bench-stores: ## Latency and throughput of the file store, a cluster and Redis
bench-redis: ## The Redis server's CPU time
bench-postgres: ## The PostgreSQL store
bench-databases: ## The swap store on MariaDB and SQLite
bench-concurrency: ## Acquire and release in a concurrency limit
bench-edge: ## The size, cold start and request time of a worker

bench-%:
	@$(MEASURE) $*

##@ Instruction counts, which do not need an idle machine

bench-instructions: ## Compare the checkout with the commit BASE (HEAD) under callgrind, and fail above 3 % more
	@PYTHONPATH=scripts $(PYTHON) benches/instructions/compare.py "$(or $(BASE),HEAD)"

.PHONY: bench bench-build bench-instructions
