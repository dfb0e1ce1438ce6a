/* Opens one limit in a folder from several processes. Together they must get exactly the limit.
 *
 *     shared [few]    fewer calls, for slow runs under valgrind
 */
#define _XOPEN_SOURCE 700
#include <dirent.h>
#include <ratelimit.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "expect.h"

/* On a busy machine, a process can hold the lock for longer than the default deadline. */
enum { PROCESSES = 8, DEADLINE_MS = 60000 };

static const ratelimit_key ada = {"ada", 3, RATELIMIT_KEY_PLAIN};

/* Opens the limit in a folder. The policy refills nothing while the test runs. */
static ratelimit_limiter *open_limit(const char *folder, uint64_t limit) {
  ratelimit_policy policy = {RATELIMIT_TOKEN_BUCKET, limit, 31622400000, 1};
  ratelimit_config config = RATELIMIT_CONFIG_INIT;
  ratelimit_limiter *limiter = NULL;
  config.policies = &policy;
  config.policy_count = 1;
  config.max_identities = 100;
  config.deadline_ms = DEADLINE_MS;
  config.path = folder;
  config.path_length = strlen(folder);
  config.name = "test";
  config.name_length = 4;
  if (!EXPECT(ratelimit_new(&config, &limiter) == RATELIMIT_OK)) {
    fprintf(stderr, "%s\n", ratelimit_last_error_message());
  }
  return limiter;
}

/* Checks so often that the processes together ask for twice the limit. Returns how many calls were allowed. */
static uint64_t check(ratelimit_limiter *limiter, uint64_t limit) {
  uint64_t allowed = 0;
  for (uint64_t i = 0; i < 2 * limit / PROCESSES; i++) {
    ratelimit_decision decision;
    EXPECT(ratelimit_check(limiter, &ada, 1, RATELIMIT_NOW, &decision) == RATELIMIT_OK);
    EXPECT(!ratelimit_is_degraded(&decision));
    allowed += decision.kind == RATELIMIT_ALLOWED;
  }
  return allowed;
}

/* Checks in several processes at once, each with a limiter of its own or all with the given one. Returns how many calls
 * were allowed. */
static uint64_t check_in_processes(const char *folder, uint64_t limit, ratelimit_limiter *inherited) {
  int results[2];
  uint64_t sum = 0;
  EXPECT(pipe(results) == 0);
  for (int i = 0; i < PROCESSES; i++) {
    pid_t child = fork();
    if (!EXPECT(child >= 0)) break;
    if (child == 0) {
      ratelimit_limiter *limiter = inherited ? inherited : open_limit(folder, limit);
      uint64_t allowed = check(limiter, limit);
      ratelimit_free(limiter);
      _exit(write(results[1], &allowed, sizeof allowed) != sizeof allowed || expect_failed != 0);
    }
  }
  close(results[1]);
  for (uint64_t allowed; read(results[0], &allowed, sizeof allowed) == sizeof allowed;) sum += allowed;
  close(results[0]);
  for (int status; wait(&status) > 0;) EXPECT(status == 0);
  return sum;
}

static void delete_folder(const char *folder) {
  DIR *files = opendir(folder);
  EXPECT(files != NULL && chdir(folder) == 0);
  for (struct dirent *file; files && (file = readdir(files));) {
    if (file->d_name[0] != '.') EXPECT(unlink(file->d_name) == 0);
  }
  EXPECT(closedir(files) == 0 && rmdir(folder) == 0);
}

int main(int count, char **arguments) {
  uint64_t limit = count > 1 && strcmp(arguments[1], "few") == 0 ? 80 : 20000;
  char folder[] = "/tmp/ratelimit-XXXXXX";
  if (!EXPECT(mkdtemp(folder) != NULL)) return expect_report(stdout, "shared");

  /* Valgrind translates code at its first use. Each child would do that while it has the lock, for seconds in all. */
  ratelimit_limiter *limiter = open_limit(folder, limit);
  while (check(limiter, limit) > 0) {}
  EXPECT(ratelimit_reset(limiter, &ada, NULL) == RATELIMIT_OK && ratelimit_free(limiter) == RATELIMIT_OK);

  EXPECT(check_in_processes(folder, limit, NULL) == limit);
  /* The counts stay when all processes have ended. */
  limiter = open_limit(folder, limit);
  uint32_t remaining = 1;
  EXPECT(ratelimit_remaining(limiter, &ada, RATELIMIT_NOW, &remaining) == RATELIMIT_OK && remaining == 0);

  /* Processes share a limiter that was opened before the fork. */
  EXPECT(ratelimit_reset(limiter, &ada, NULL) == RATELIMIT_OK);
  EXPECT(check_in_processes(folder, limit, limiter) == limit);
  EXPECT(ratelimit_free(limiter) == RATELIMIT_OK);
  delete_folder(folder);
  return expect_report(stdout, "shared");
}
