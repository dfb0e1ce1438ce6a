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
