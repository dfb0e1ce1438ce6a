/* Kills workers until one leaves the file store's lock stuck: `qemu-ARCH stuck_lock DIRECTORY`. It fails without qemu-user,
 * because the kernel then releases the lock. */
#define _XOPEN_SOURCE 700
#include <ratelimit.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "c/expect.h"

enum { LIMIT = 5, MAX_KILLS = 500 };

static const ratelimit_key ada = {"ada", 3, RATELIMIT_KEY_PLAIN}, bob = {"bob", 3, RATELIMIT_KEY_PLAIN};

static ratelimit_limiter *open_limit(const char *directory) {
  ratelimit_policy policy = {RATELIMIT_SLIDING_WINDOW, LIMIT, 3600000, 0};
  ratelimit_config config = RATELIMIT_CONFIG_INIT;
  ratelimit_limiter *limiter = NULL;
  config.policies = &policy;
  config.policy_count = 1;
  config.path = directory;
  config.path_length = strlen(directory);
  config.name = "login";
  config.name_length = 5;
  EXPECT(ratelimit_new(&config, &limiter) == RATELIMIT_OK);
  return limiter;
}

/* Returns whether a check is allowed, or -1 if another than `decider` decides it. */
static int check(ratelimit_limiter *limiter, const ratelimit_key *key, int32_t decider) {
  ratelimit_decision decision;
  EXPECT(ratelimit_check(limiter, key, 1, RATELIMIT_NOW, &decision) == RATELIMIT_OK);
  return ratelimit_decided_by(&decision) == decider ? decision.kind == RATELIMIT_ALLOWED : -1;
}

/* Starts a worker that uses up the limit of "ada", and kills it while it goes on checking. */
static void kill_worker(ratelimit_limiter *limiter) {
  int ready[2];
  char byte = 0;
  EXPECT(pipe(ready) == 0);
  pid_t worker = fork();
  if (worker == 0) {
    for (unsigned call = 0;; call++) {
      check(limiter, &ada, RATELIMIT_DECIDED_BY_STORE);
      if (call == LIMIT && write(ready[1], &byte, 1) != 1) _exit(1);
    }
  }
  close(ready[1]);
  if (!EXPECT(worker > 0 && read(ready[0], &byte, 1) == 1)) _exit(1);
  close(ready[0]);
  nanosleep(&(struct timespec){0, 5000000}, NULL);
  EXPECT(kill(worker, SIGKILL) == 0 && waitpid(worker, NULL, 0) == worker);
}

int main(int count, char **arguments) {
  if (count != 2) return 2;
  ratelimit_limiter *limiter = open_limit(arguments[1]);
  int kills = 0;
  do {
    kill_worker(limiter);
  } while (check(limiter, &ada, RATELIMIT_DECIDED_BY_STORE) == 0 && ++kills < MAX_KILLS);
  for (int call = 0; call < 10 * LIMIT; call++) EXPECT(check(limiter, &bob, RATELIMIT_DECIDED_BY_LOCAL) == (call < LIMIT));

  /* The remedy: a process that has the file to itself resets the lock, and keeps the counters. */
  EXPECT(ratelimit_free(limiter) == RATELIMIT_OK);
  limiter = open_limit(arguments[1]);
  EXPECT(check(limiter, &ada, RATELIMIT_DECIDED_BY_STORE) == 0 && check(limiter, &bob, RATELIMIT_DECIDED_BY_STORE) == 1);
  EXPECT(ratelimit_free(limiter) == RATELIMIT_OK);
  return expect_report(stdout, "stuck_lock");
}
