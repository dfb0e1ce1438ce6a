/* compare.py says what this does. */
#include <ratelimit.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static char keys[1000][16];

static double run(ratelimit_limiter *limiter, int passes) {
  const clock_t start = clock();
  for (int pass = 0; pass < passes; pass++) {
    for (int i = 0; i < 1000; i++) {
      const ratelimit_key key = {.bytes = keys[i], .length = strlen(keys[i]), .kind = RATELIMIT_KEY_PLAIN};
      ratelimit_decision decision;
      if (ratelimit_check(limiter, &key, 1, RATELIMIT_NOW, &decision) != RATELIMIT_OK) abort();
      if (decision.kind != RATELIMIT_ALLOWED) abort();
    }
  }
  return (double)(clock() - start) / CLOCKS_PER_SEC / passes / 1000;
}

int main(int count, char **arguments) {
  const ratelimit_policy policy = {.algorithm = RATELIMIT_FIXED_WINDOW, .limit = 1000000000, .window_ms = 3600000};
  ratelimit_config config = RATELIMIT_CONFIG_INIT;
  config.policies = &policy;
  config.policy_count = 1;
  if (count > 2) {
    config.path = arguments[2];
    config.path_length = strlen(arguments[2]);
    config.name = "bench";
    config.name_length = strlen("bench");
  }
  ratelimit_limiter *limiter;
  if (count < 2 || ratelimit_new(&config, &limiter) != RATELIMIT_OK) return 1;
  for (int i = 0; i < 1000; i++) snprintf(keys[i], sizeof keys[i], "user:%d", i);
  run(limiter, atoi(arguments[1]));
  printf("%g\n", run(limiter, atoi(arguments[1])));
}
