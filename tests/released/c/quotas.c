/* Views, true costs, blocks, several limits at once, calendars, usage and concurrency limits. */
#include "check.h"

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
RETURNS_STATUS(ratelimit_concurrency_open, uint64_t, uint64_t, const ratelimit_option *, size_t,
               ratelimit_concurrency **);
RETURNS_STATUS(ratelimit_concurrency_with_limit, const ratelimit_concurrency *, uint64_t, ratelimit_concurrency **);
RETURNS_STATUS(ratelimit_acquire, const ratelimit_concurrency *, const ratelimit_key *, uint64_t, ratelimit_lease **,
               ratelimit_decision *);
RETURNS_STATUS(ratelimit_in_flight, const ratelimit_concurrency *, const ratelimit_key *, uint32_t *);
RETURNS_STATUS(ratelimit_release, ratelimit_lease *);
RETURNS_STATUS(ratelimit_concurrency_free, ratelimit_concurrency *);

static void done(void *context, int32_t status, const ratelimit_decision *decision) {
  (void)context, (void)status, (void)decision;
}

static void all_done(void *context, int32_t status, const ratelimit_decision *decisions, size_t count, size_t index) {
  (void)context, (void)status, (void)decisions, (void)count, (void)index;
}

ratelimit_consume_all_fn pin_all_done = all_done;

static int views_costs_and_blocks(void) {
  const ratelimit_key ada = {"ada", 3, RATELIMIT_KEY_PLAIN}, bob = {"bob", 3, RATELIMIT_KEY_PLAIN};
  const ratelimit_policy policy = {RATELIMIT_SLIDING_WINDOW, 10, 3600000, 0};
  const ratelimit_option lockout = {"lockout_ms", 10, "900000", 6};
  ratelimit_config config = RATELIMIT_CONFIG_INIT;
  config.policies = &policy, config.policy_count = 1;
  config.options = &lockout, config.option_count = 1;
  ratelimit_limiter *api, *paid, *basic;
  OK(ratelimit_new(&config, &api));
  OK(ratelimit_with_limits(api, "sliding 100/hour", 16, &paid));
  OK(ratelimit_with_policies(paid, &policy, 1, &basic));
  OK(ratelimit_free(api));

  ratelimit_decision decision, each[2];
  int64_t change;
  uint32_t refunded;
  uint64_t ticket;
  size_t index;
  const ratelimit_request requests[] = {{paid, ada, 20}, {.limiter = basic, .key = bob, .cost = 1}};
  OK(ratelimit_check_all(requests, 2, RATELIMIT_NOW, each, &index));
  CHECK(index == 2 && each[0].remaining == 80 && each[1].remaining == 9);
  OK(ratelimit_settle(paid, &ada, &each[0], 5, RATELIMIT_NOW, &change));
  OK(ratelimit_undo(basic, &bob, &each[1], RATELIMIT_NOW, &refunded));
  CHECK(change == -15 && refunded == 1);
  OK(ratelimit_consume_all(requests, 2, RATELIMIT_FOREVER, each, &index));
  CHECK(index == 2 && each[0].remaining == 75);

  OK(ratelimit_block(basic, &bob, 900000, RATELIMIT_NOW, &decision));
  OK(ratelimit_consume_all_or_start(requests, 2, 1000, all_done, NULL, each, &index, &ticket));
  CHECK(ticket == 0 && index == 1 && ratelimit_is_blocked(&each[0]) && ratelimit_is_timed_out(&each[1]));
  OK(ratelimit_charge(paid, &ada, 500, RATELIMIT_NOW, &decision));
  CHECK(decision.kind == RATELIMIT_ALLOWED && !ratelimit_is_blocked(&decision));
  OK(ratelimit_check_or_start(paid, &ada, 1, done, NULL, &decision, &ticket));
  CHECK(ticket == 0 && ratelimit_is_blocked(&decision));
  OK(ratelimit_check(basic, &ada, 1, RATELIMIT_NOW, &decision));
  CHECK(ratelimit_is_blocked(&decision));
  OK(ratelimit_free(paid));
  OK(ratelimit_free(basic));
  return 0;
}

static int calendars_and_usage(void) {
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
  return 0;
}

static int concurrency(void) {
  ratelimit_option options[] = {{"store", 5, "memory://", 9}, {"name", 4, "jobs", 4}};
  ratelimit_key key = {"ada", 3, RATELIMIT_KEY_PLAIN};
  ratelimit_concurrency *jobs, *view;
  ratelimit_lease *lease, *denied;
  ratelimit_decision decision;
  uint32_t count;
  OK(ratelimit_concurrency_open(2, 0, options, 2, &jobs));
  OK(ratelimit_concurrency_with_limit(jobs, 1, &view));
  OK(ratelimit_acquire(jobs, &key, RATELIMIT_FOREVER, &lease, NULL));
  OK(ratelimit_in_flight(jobs, &key, &count));
  OK(ratelimit_acquire(view, &key, 0, &denied, &decision));
  CHECK(count == 1 && !denied && decision.kind == RATELIMIT_DENIED);
  OK(ratelimit_release(lease));
  OK(ratelimit_concurrency_free(view));
  OK(ratelimit_concurrency_free(jobs));
  return 0;
}

int main(void) {
  if (views_costs_and_blocks() || calendars_and_usage() || concurrency()) return 1;
  puts("ok");
  return 0;
}
