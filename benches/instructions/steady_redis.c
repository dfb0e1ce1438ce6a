/* Preloaded into Redis, so that its scripts see the same times, and its tables the same seed, in every run. */

#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

static long long now_ms = 1800000000000;

/* Each command, which starts with `*`, takes a millisecond. On a frozen clock, a sliding window would merge all its grants. */
ssize_t read(int file, void *buffer, size_t length) {
  ssize_t received = syscall(SYS_read, file, buffer, length);
  if (received > 0 && *(char *)buffer == '*') now_ms++;
  return received;
}

int gettimeofday(struct timeval *time, void *zone) {
  (void)zone;
  time->tv_sec = now_ms / 1000;
  time->tv_usec = now_ms % 1000 * 1000;
  return 0;
}

FILE *fopen64(const char *path, const char *mode) {
  FILE *(*original)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen64");
  return original(strcmp(path, "/dev/urandom") == 0 ? "/dev/zero" : path, mode);
}
