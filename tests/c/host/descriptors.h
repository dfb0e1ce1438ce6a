/* The rows of table.c in which a program closes or replaces file descriptors. */
#ifndef RATELIMIT_TESTS_HOST_DESCRIPTORS_H
#define RATELIMIT_TESTS_HOST_DESCRIPTORS_H

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "calls.h"

enum { DESCRIPTORS = 64 };

static void in_child(void (*run)(ratelimit_limiter *), ratelimit_limiter *limiter) {
  int status = -1;
  pid_t child = fork();
  if (child == 0) {
    run(limiter);
    _exit(expect_failed != 0);
  }
  EXPECT(waitpid(child, &status, 0) == child && status == 0);
}

/* A debug build has the features of the whole workspace, and with them tokio's process-wide signal socket. */
static bool is_signal_socket(int fd) {
  int domain = 0;
  socklen_t size = sizeof domain;
  return !IS_RELEASE && getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 && domain == AF_UNIX;
}

/* Puts the program's own file in place of every descriptor, then uses and frees the limiter. Returns how many checks
 * were decided without the store. */
static int replace_descriptors(ratelimit_limiter *limiter) {
  static char written[1 << 18], found[sizeof written + 1];
  int own = open("own", O_RDWR | O_CREAT, 0600);
  memset(written, 'x', sizeof written);
  EXPECT(write(own, written, sizeof written) == sizeof written);
  for (int fd = 3; fd < DESCRIPTORS; fd++) EXPECT(is_signal_socket(fd) || dup2(own, fd) == fd);
  int degraded = check_new_keys(limiter);
  OK(ratelimit_free(limiter));
  for (int fd = 3; fd < DESCRIPTORS; fd++) EXPECT(is_signal_socket(fd) || lseek(fd, 0, SEEK_CUR) == sizeof written);
  EXPECT(pread(own, found, sizeof found, 0) == sizeof written && memcmp(found, written, sizeof written) == 0);
  return degraded;
}

static void daemonize(ratelimit_limiter *limiter) {
  EXPECT(mkdir("elsewhere", 0700) == 0 && chdir("elsewhere") == 0);
  EXPECT(replace_descriptors(limiter) == 0);
}

static void becomes_a_daemon(void) { in_child(daemonize, open_limiter("host")); }

/* Sockets must stay open in the process that created them. */
static void closes_descriptors_without_a_fork(void) {
  ratelimit_limiter *limiter = open_limiter("host");
  if (!has_sockets()) daemonize(limiter);
}

static void close_descriptors(void) {
  for (int fd = 3; fd < DESCRIPTORS; fd++) {
    if (!is_signal_socket(fd)) close(fd);
  }
}

static void closes_descriptors_and_replaces_the_file(void) {
  ratelimit_limiter *limiter = open_limiter("host");
  EXPECT(!has_file() || system("mv limits old && cp -R old limits") == 0);
  in_child(daemonize, limiter);
}

static void lose_the_directory(ratelimit_limiter *limiter) {
  uint32_t remaining = 0;
  ratelimit_decision decision;
  close_descriptors();
  EXPECT(!has_file() || system("rm -r limits && touch limits") == 0);
  EXPECT((check_new_keys(limiter) > 0) == has_file());
  if (!has_file() || !EXPECT(unlink("limits") == 0)) return;
  /* The local fallback would deny one key after LIMIT calls. */
  for (int key = -1; !is_counted(limiter, key); key--) sched_yield();
  EXPECT(check_new_keys(limiter) == 0 && access("limits", F_OK) == 0);
  /* The old limiter shares its counters with a new one. */
  OK(ratelimit_check(limiter, &ada, 1, RATELIMIT_NOW, &decision));
  EXPECT(OK(ratelimit_remaining(open_limiter("host"), &ada, RATELIMIT_NOW, &remaining)) && remaining == LIMIT - 1);
}

static void closes_descriptors_and_loses_the_directory(void) { in_child(lose_the_directory, open_limiter("host")); }

/* Closes the three standard streams while `run` runs. */
static void without_streams(void (*run)(ratelimit_limiter *), ratelimit_limiter *limiter) {
  int output = fcntl(STDOUT_FILENO, F_DUPFD, DESCRIPTORS);
  for (int fd = 0; fd < 3; fd++) close(fd);
  run(limiter);
  /* EBUSY: another thread is opening a file under that number. */
  for (int fd = 0; fd < 3; fd++) {
    while (dup2(output, fd) == -1 && errno == EBUSY) sched_yield();
  }
}

static bool are_streams_closed(void) {
  for (int fd = 0; fd < 3; fd++) {
    if (write(fd, "a log line\n", 11) != -1 || errno != EBADF) return false;
  }
  return true;
}

static void call_and_print(ratelimit_limiter *limiter) {
  call_everything(limiter);
  EXPECT(are_streams_closed());
}

/* The child has its own runtime and connections, and in a cluster its parent has accepted one. */
static void call_and_inspect_the_parent(ratelimit_limiter *limiter) {
  call_and_print(limiter);
  for (int fd = 0; fd < 3; fd++) {
    char path[64];
    struct stat found;
    snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)getppid(), fd);
    EXPECT(stat(path, &found) != 0 || !S_ISSOCK(found.st_mode));
  }
}

static void open_and_print(ratelimit_limiter *limiter) {
  call_and_print(limiter = open_limiter("host"));
  in_child(call_and_inspect_the_parent, limiter);
}

static void prints_to_closed_streams(void) { without_streams(open_and_print, NULL); }

static atomic_bool has_grown;

static void *print_until_grown(void *unused) {
  while (!has_grown) {
    if (!are_streams_closed()) _exit(2);
  }
  return unused;
}

static void grow_while_printing(ratelimit_limiter *limiter) {
  pthread_t printer;
  close_descriptors();
  EXPECT(pthread_create(&printer, NULL, print_until_grown, NULL) == 0);
  /* The file is reopened each time it grows. */
  for (int i = 0; i < (has_file() ? 30000 : 10); i++) EXPECT(is_counted(limiter, i));
  has_grown = true;
  EXPECT(pthread_join(printer, NULL) == 0);
}

static void grow_without_streams(ratelimit_limiter *limiter) { without_streams(grow_while_printing, limiter); }

static void closes_everything_and_prints_in_a_thread(void) { in_child(grow_without_streams, open_limiter("host")); }

#endif
