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

/* Store health, and the names of types. External linkage makes the linker resolve each function. */
ratelimit_status (*pin_ready)(ratelimit_limiter *, uint64_t) = ratelimit_ready;
ratelimit_status (*pin_degraded_stats)(const ratelimit_limiter *, uint64_t *, uint64_t *) = ratelimit_degraded_stats;
ratelimit_status (*pin_on_warning)(ratelimit_warning_fn, void *) = ratelimit_on_warning;
ratelimit_status (*pin_leave_all)(uint64_t, bool *) = ratelimit_cluster_leave_all;
ratelimit_status (*pin_consume_or_start)(ratelimit_limiter *, const ratelimit_key *, uint64_t, uint64_t,
                                         ratelimit_consume_fn, void *, ratelimit_decision *,
                                         uint64_t *) = ratelimit_consume_or_start;
int32_t (*pin_decided_by)(const ratelimit_decision *) = ratelimit_decided_by;
ratelimit_consume_all_fn pin_all_done = all_done;
ratelimit_clock_fn pin_clock = (uint64_t (*)(void *))0;
ratelimit_algorithm pin_algorithm = RATELIMIT_FIXED_WINDOW;
ratelimit_decider pin_decider = RATELIMIT_DECIDED_BY_STORE;
ratelimit_http_style pin_style = RATELIMIT_HTTP_STANDARD;
ratelimit_key_kind pin_key_kind = RATELIMIT_KEY_PLAIN;
ratelimit_kind pin_kind = RATELIMIT_ALLOWED;
ratelimit_on_store_error pin_on_store_error = RATELIMIT_ON_STORE_ERROR_ALLOW;
ratelimit_warning pin_warning = RATELIMIT_WARNING_STORE;
ratelimit_option pin_option = {.name = "name", .name_length = 4, .value = "api", .value_length = 3};
ratelimit_request pin_request = {.limiter = NULL, .key = {.bytes = "", .length = 0, .kind = 0}, .cost = 1};
ratelimit_cluster_config pin_cluster_config = {.options = &pin_option, .option_count = 1};
ratelimit_decision pin_decision = {.reserved = 0};
_Static_assert(RATELIMIT_NOT_READY == 112, "status");
_Static_assert(RATELIMIT_DECIDED_BY_STORE == 0 && RATELIMIT_DECIDED_BY_LOCAL == 1 && RATELIMIT_DECIDED_BY_NOBODY == 2,
               "ratelimit_decider");
