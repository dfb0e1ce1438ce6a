/* Usage, and calendar and stepped windows. It is compiled with the header beside it and with today's. Released lines
 * stay as they are. */
#include <ratelimit.h>
#include <stdio.h>
#include <string.h>

#define CHECK(condition) \
  do { \
    if (!(condition)) return fprintf(stderr, "line %d: %s\n", __LINE__, #condition), 1; \
  } while (0)
#define OK(call) CHECK((call) == RATELIMIT_OK)

int main(void) {
  const uint64_t day_ms = 86400000;
  const char *text = "100/month; sliding 1000000/day by minute";
  ratelimit_policy policies[RATELIMIT_MAX_POLICIES];
  size_t count;
  OK(ratelimit_policies_from_text(text, strlen(text), policies, RATELIMIT_MAX_POLICIES, &count));
  CHECK(policies[0].algorithm == RATELIMIT_FIXED_WINDOW && policies[0].window_ms == 31 * day_ms);
  CHECK(policies[1].algorithm == RATELIMIT_SLIDING_WINDOW && policies[1].window_ms == day_ms);
  CHECK(strcmp(ratelimit_policy_period(&policies[0]), "month") == 0 && *ratelimit_policy_step(&policies[0]) == 0);
  CHECK(strcmp(ratelimit_policy_step(&policies[1]), "minute") == 0 && *ratelimit_policy_period(&policies[1]) == 0);
  CHECK(*ratelimit_policy_period(NULL) == 0 && *ratelimit_policy_step(NULL) == 0);

  policies[0].limit = 10;
  ratelimit_config config = RATELIMIT_CONFIG_INIT;
  config.policies = policies, config.policy_count = count;
  ratelimit_limiter *api;
  OK(ratelimit_new(&config, &api));

  /* The first of February 1970. */
  const ratelimit_key ada = {"ada", 3, RATELIMIT_KEY_PLAIN};
  ratelimit_decision decision;
  ratelimit_usage_t usage[RATELIMIT_MAX_POLICIES];
  OK(ratelimit_check(api, &ada, 3, 31 * day_ms, &decision));
  OK(ratelimit_usage(api, &ada, 31 * day_ms, usage, RATELIMIT_MAX_POLICIES, &count));
  CHECK(count == 2 && usage[0].limit == 10 && usage[0].used == 3 && usage[0].remaining == 7 && !usage[0].blocked);
  CHECK(usage[0].reset_after_ms == 28 * day_ms && usage[1].policy == 1 && usage[1].reset_after_ms == day_ms + 60000);
  OK(ratelimit_free(api));
  puts("ok");
  return 0;
}

/* The exact types of functions that the programs only call: a call still compiles if an integer changes its width. */
#define HAS_TYPE(function, result, ...) _Static_assert(_Generic(function, result(*)(__VA_ARGS__): 1), #function)
#define RETURNS_STATUS(function, ...) HAS_TYPE(function, ratelimit_status, __VA_ARGS__)
#define LIMITER_AND_KEY ratelimit_limiter *, const ratelimit_key *
RETURNS_STATUS(ratelimit_with_limits, ratelimit_limiter *, const char *, size_t, ratelimit_limiter **);
RETURNS_STATUS(ratelimit_with_policies, ratelimit_limiter *, const ratelimit_policy *, size_t, ratelimit_limiter **);
RETURNS_STATUS(ratelimit_charge, LIMITER_AND_KEY, uint64_t, uint64_t, ratelimit_decision *);
RETURNS_STATUS(ratelimit_block, LIMITER_AND_KEY, uint64_t, uint64_t, ratelimit_decision *);
RETURNS_STATUS(ratelimit_settle, LIMITER_AND_KEY, const ratelimit_decision *, uint64_t, uint64_t, int64_t *);
RETURNS_STATUS(ratelimit_undo, LIMITER_AND_KEY, const ratelimit_decision *, uint64_t, uint32_t *);
RETURNS_STATUS(ratelimit_usage, const LIMITER_AND_KEY, uint64_t, ratelimit_usage_t *, size_t, size_t *);
RETURNS_STATUS(ratelimit_check_or_start, LIMITER_AND_KEY, uint64_t, ratelimit_consume_fn, void *, ratelimit_decision *,
               uint64_t *);
RETURNS_STATUS(ratelimit_check_all, const ratelimit_request *, size_t, uint64_t, ratelimit_decision *, size_t *);
RETURNS_STATUS(ratelimit_consume_all, const ratelimit_request *, size_t, uint64_t, ratelimit_decision *, size_t *);
RETURNS_STATUS(ratelimit_consume_all_or_start, const ratelimit_request *, size_t, uint64_t, ratelimit_consume_all_fn,
               void *, ratelimit_decision *, size_t *, uint64_t *);
HAS_TYPE(ratelimit_is_blocked, bool, const ratelimit_decision *);
HAS_TYPE(ratelimit_policy_period, const char *, const ratelimit_policy *);
HAS_TYPE(ratelimit_policy_step, const char *, const ratelimit_policy *);
ratelimit_part pin_part = {.bytes = "ada", .length = 3};
