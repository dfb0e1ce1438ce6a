/* Views, true costs, blocks, and several limits at once. It is compiled with the header beside it and with today's.
 * Released lines stay as they are. */
#include <ratelimit.h>
#include <stdio.h>

#define CHECK(condition) \
  do { \
    if (!(condition)) return fprintf(stderr, "line %d: %s\n", __LINE__, #condition), 1; \
  } while (0)
#define OK(call) CHECK((call) == RATELIMIT_OK)

static void done(void *context, int32_t status, const ratelimit_decision *decision) {
  (void)context, (void)status, (void)decision;
}

static void all_done(void *context, int32_t status, const ratelimit_decision *decisions, size_t count, size_t index) {
  (void)context, (void)status, (void)decisions, (void)count, (void)index;
}

int main(void) {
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
  return puts("ok") < 0;
}
