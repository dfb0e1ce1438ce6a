/* The C workload of `make bench-instructions`: `check CALLS`. compare.py has the rules that it follows. */

#include <ratelimit.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { KEYS = 1000, KEY_BYTES = 40 };

int main(int argc, char **argv) {
  if (argc != 2) return 2;
  const int calls = atoi(argv[1]);

  const char *limit = "1000000000/day";
  ratelimit_limiter *limiter;
  if (ratelimit_new_from_text(limit, strlen(limit), &limiter) != RATELIMIT_OK) return 1;

  static char keys[KEYS][KEY_BYTES + 1];
  for (int number = 0; number < KEYS; number++) {
    snprintf(keys[number], sizeof keys[number], "tenant-7:user:%026d", number);
  }

  for (int round = 0; round < 2; round++) {
    for (int call = 0; call < calls; call++) {
      ratelimit_key key = {keys[call % KEYS], KEY_BYTES, RATELIMIT_KEY_PLAIN};
      ratelimit_decision decision;
      if (ratelimit_check(limiter, &key, 1, RATELIMIT_NOW, &decision) != RATELIMIT_OK) return 1;
      if (decision.kind != RATELIMIT_ALLOWED) return 1;
    }
    getppid();
  }
  return ratelimit_free(limiter);
}
