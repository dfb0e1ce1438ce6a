/* The library calls that the rows of table.c make, in whichever store the command line names. */
#ifndef RATELIMIT_TESTS_HOST_CALLS_H
#define RATELIMIT_TESTS_HOST_CALLS_H

#include <ratelimit.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>

#include "../expect.h"

#define OK(call) (EXPECT((call) == RATELIMIT_OK) || (fprintf(stderr, "%s\n", ratelimit_last_error_message()), 0))

/* Long enough that a busy machine causes no timeout. */
enum { DEADLINE_MS = 60000, LIMIT = 1000 };

/* A URL, a directory for config.path, or empty for no store. */
static const char *store;
static const ratelimit_key ada = {"ada", 3, RATELIMIT_KEY_PLAIN};

static inline bool has_path(void) { return *store && !strstr(store, "://"); }
static inline bool has_file(void) { return has_path() || strstr(store, "file://"); }

static inline ratelimit_config config_of(const char *name) {
  /* The window does not end while a test runs. */
  static const ratelimit_policy policy = {RATELIMIT_SLIDING_WINDOW, LIMIT, 3600000, 0};
  ratelimit_config config = RATELIMIT_CONFIG_INIT;
  config.policies = &policy;
  config.policy_count = 1;
  if (!*store) return config;
  config.name = name;
  config.name_length = strlen(name);
  config.deadline_ms = DEADLINE_MS;
  *(has_path() ? &config.path : &config.store) = store;
  *(has_path() ? &config.path_length : &config.store_length) = strlen(store);
  return config;
}

static inline ratelimit_limiter *open_config(ratelimit_config config) {
  ratelimit_limiter *limiter;
  if (!OK(ratelimit_new(&config, &limiter)) || !OK(ratelimit_ready(limiter, DEADLINE_MS))) _Exit(1);
  return limiter;
}

static inline ratelimit_limiter *open_limiter(const char *name) { return open_config(config_of(name)); }

/* Checks more keys than a new file has room for. Returns how many were decided without the store. */
static inline int check_new_keys(ratelimit_limiter *limiter) {
  int degraded = 0;
  for (int i = 0; i < 300; i++) {
    ratelimit_key key = {(const char *)&i, sizeof i, RATELIMIT_KEY_PLAIN};
    ratelimit_decision decision;
    if (!OK(ratelimit_check(limiter, &key, 1, RATELIMIT_NOW, &decision))) _Exit(1);
    EXPECT(decision.kind == RATELIMIT_ALLOWED);
    degraded += ratelimit_is_degraded(&decision);
  }
  return degraded;
}

#endif
