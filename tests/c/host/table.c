/* What programs do to the process that they share with the library. Each row must hold with every store.
 *
 *     table              lists the rows
 *     table ROW STORE    runs one, in an empty directory
 *     table lead STORE   leads a cluster until its input ends
 */
#define _GNU_SOURCE
#include <limits.h>
#include <locale.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "calls.h"
#include "descriptors.h"
#include "leases.h"

static void *expect_only_faults_to_be_handled(void *unused) {
  sigset_t blocked;
  EXPECT(pthread_sigmask(SIG_BLOCK, NULL, &blocked) == 0);
  EXPECT(!sigismember(&blocked, SIGSEGV) && sigismember(&blocked, SIGTERM));
  return unused;
}

/* A thread that a callback starts inherits the mask. */
static void expect_mask_in_callback(void *unused) {
  pthread_t thread;
  expect_only_faults_to_be_handled(unused);
  EXPECT(pthread_create(&thread, NULL, expect_only_faults_to_be_handled, NULL) == 0 && pthread_join(thread, NULL) == 0);
}

static void blocks_signals_to_wait_for_them(void) {
  ratelimit_limiter *limiter = open_limiter("host");
  completion call = {.in_callback = expect_mask_in_callback};
  /* These start all kinds of threads. */
  OK(ratelimit_free(open_limiter("unused")));
  call_everything(limiter);
  start_wait(limiter, &ada, &call);
  EXPECT(status_of(&call) == RATELIMIT_OK);

  const int signals[] = {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGALRM, SIGRTMIN};
  for (size_t i = 0; i < sizeof signals / sizeof *signals; i++) {
    sigset_t one, before;
    sigemptyset(&one);
    sigaddset(&one, signals[i]);
    EXPECT(pthread_sigmask(SIG_BLOCK, &one, &before) == 0 && !sigismember(&before, signals[i]));
    EXPECT(kill(getpid(), signals[i]) == 0 && sigwaitinfo(&one, NULL) == signals[i]);
  }
}

static void does_not_ignore_sigpipe(void) {
  ratelimit_limiter *limiter = open_limiter("host");
  ratelimit_decision decision;
  signal(SIGPIPE, SIG_DFL);
  /* Writes now fail as they do after a peer has closed the connection. */
  for (int fd = 3; fd < DESCRIPTORS; fd++) {
    if (!is_signal_socket(fd)) shutdown(fd, SHUT_WR);
  }
  OK(ratelimit_check(limiter, &ada, 1, RATELIMIT_NOW, &decision));
}

static void in_thread(void *(*run)(void *), void *argument, const pthread_attr_t *attributes, void *result) {
  pthread_t thread;
  void *returned = NULL;
  EXPECT(pthread_create(&thread, attributes, run, argument) == 0 && pthread_join(thread, &returned) == 0);
  EXPECT(returned == result);
}

static int32_t fail_to_count(void *context, const char *key, uint64_t window, uint64_t expires_at_ms, uint64_t *count) {
  (void)context, (void)key, (void)window, (void)expires_at_ms, (void)count;
  return 1;
}

static void count_warning(void *warnings, int32_t warning, const char *message) {
  (void)warning, (void)message;
  ++*(int *)warnings;
}

static void expect_a_warning_from_a_failed_store(void) {
  int warnings = 0;
  ratelimit_config config = RATELIMIT_CONFIG_INIT;
  ratelimit_limiter *limiter;
  ratelimit_decision decision;
  config.policies = &(ratelimit_policy){RATELIMIT_FIXED_WINDOW, 1, 1000, 0};
  config.policy_count = 1;
  config.name = "failing";
  config.name_length = 7;
  config.deadline_ms = DEADLINE_MS;
  config.increment = fail_to_count;
  config.warning = count_warning;
  config.warning_context = &warnings;
  if (!OK(ratelimit_new(&config, &limiter))) return;
  EXPECT(OK(ratelimit_check(limiter, &ada, 1, RATELIMIT_NOW, &decision)) && warnings == 1);
  OK(ratelimit_free(limiter));
}

/* Uses a limiter and new ones, after the library's thread-local values were destroyed. */
static void call_while_exiting(void *limiter) {
  call_everything(limiter);
  OK(ratelimit_free(limiter));
  call_everything(open_limiter("late"));
  expect_a_warning_from_a_failed_store();
}

static ratelimit_limiter *for_atexit, *for_destructor;

static void at_exit(void) { call_while_exiting(for_atexit); }

__attribute__((destructor)) static void destructor(void) {
  if (for_destructor) call_while_exiting(for_destructor);
  if (expect_failed) _exit(1);
}

static void calls_in_atexit(void) {
  call_everything(for_atexit = open_limiter("host"));
  EXPECT(atexit(at_exit) == 0);
}

static void calls_in_a_static_destructor(void) { call_everything(for_destructor = open_limiter("host")); }

static void *set_key(void *limiter) {
  pthread_key_t key;
  call_everything(limiter);
  EXPECT(pthread_key_create(&key, call_while_exiting) == 0 && pthread_setspecific(key, limiter) == 0);
  return NULL;
}

static void calls_in_the_destructor_of_a_thread_key(void) { in_thread(set_key, open_limiter("host"), NULL, NULL); }

static atomic_int finished;

/* A request that is already pending acts at the first cancellation point, wherever that is. */
static void *call_while_cancelled(void *limiter) {
  pthread_cancel(pthread_self());
  call_everything(limiter);
  OK(ratelimit_free(open_limiter("other")));
  finished++;
  pthread_testcancel();
  return NULL;
}

static void cancel_a_thread(ratelimit_limiter *limiter) {
  in_thread(call_while_cancelled, limiter, NULL, PTHREAD_CANCELED);
  EXPECT(atomic_exchange(&finished, 0) == 1);
}

static void warn_at_a_cancellation_point(void *context, int32_t warning, const char *message) {
  (void)context, (void)warning, (void)message;
  pthread_testcancel();
}

static void cancels_a_thread(void) {
  ratelimit_config config = config_of("host");
  config.warning = warn_at_a_cancellation_point;
  ratelimit_limiter *limiter = open_config(config);
  cancel_a_thread(limiter);
  /* There the first call also reopens the store, or warns of the fork. */
  in_child(cancel_a_thread, limiter);
}

static atomic_bool has_stalled_enough;

static void *contend(void *limiter) {
  ratelimit_decision decision;
  while (!has_stalled_enough) {
    if (ratelimit_peek(limiter, &ada, 1, RATELIMIT_NOW, &decision) != RATELIMIT_OK) _exit(1);
  }
  return NULL;
}

static void *contend_while_cancelled(void *limiter) {
  pthread_cancel(pthread_self());
  contend(limiter);
  finished++;
  pthread_testcancel();
  return NULL;
}

static sem_t stalled;

static void stall(int number) {
  (void)number;
  poll(NULL, 0, 20);
  sem_post(&stalled);
}

/* One thread is stalled again and again, often while it holds a lock, and for longer than the other's deadline. */
static void cancels_a_thread_that_waits_for_a_lock(void) {
  ratelimit_config config = config_of("host");
  config.deadline_ms = 15;
  config.on_store_error = RATELIMIT_ON_STORE_ERROR_LOCAL;
  ratelimit_limiter *limiter = open_config(config);
  pthread_t holder, waiter;
  EXPECT(sem_init(&stalled, 0, 0) == 0 && signal(SIGUSR1, stall) != SIG_ERR);
  EXPECT(pthread_create(&holder, NULL, contend, limiter) == 0);
  EXPECT(pthread_create(&waiter, NULL, contend_while_cancelled, limiter) == 0);
  for (int i = 0; i < 20; i++) {
    EXPECT(pthread_kill(holder, SIGUSR1) == 0 && sem_wait(&stalled) == 0);
    poll(NULL, 0, 1); /* Lets the holder leave its handler, or the next signal would stall it at the same place. */
  }
  has_stalled_enough = true;
  EXPECT(pthread_join(holder, NULL) == 0 && pthread_join(waiter, NULL) == 0 && finished == 1);
}

typedef struct {
  completion call;
  ratelimit_limiter *limiter;
} owner;

static void free_limiter(void *context) { OK(ratelimit_free(((owner *)context)->limiter)); }

static void frees_a_limiter_in_its_own_callback(void) {
  const ratelimit_key bob = {"bob", 3, RATELIMIT_KEY_PLAIN};
  owner original = {{.in_callback = free_limiter}, open_limiter("host")}, view = {{.in_callback = free_limiter}, NULL};
  completion blocked = {0};
  ratelimit_decision decision;
  OK(ratelimit_with_limits(original.limiter, "sliding 1/hour", 14, &view.limiter));
  OK(ratelimit_check(view.limiter, &bob, 1, RATELIMIT_NOW, &decision));
  start_wait(view.limiter, &bob, &blocked);
  start_wait(view.limiter, &ada, &view.call);
  EXPECT(status_of(&view.call) == RATELIMIT_OK);
  /* Freeing still waits for the other callbacks. */
  EXPECT(sem_trywait(&blocked.is_done) == 0 && blocked.status == RATELIMIT_CLOSED);
  start_wait(original.limiter, &ada, &original.call);
  EXPECT(status_of(&original.call) == RATELIMIT_OK);
}

static void *call_and_free(void *limiter) {
  call_everything(limiter);
  OK(ratelimit_free(limiter));
  return NULL;
}

static void call_on_a_small_stack(ratelimit_limiter *limiter) {
  /* Unoptimized code has larger frames, and some systems have a higher minimum. */
  long bytes = (IS_RELEASE ? 32 : 96) * 1024, least = PTHREAD_STACK_MIN;
  pthread_attr_t small;
  EXPECT(pthread_attr_init(&small) == 0 && pthread_attr_setstacksize(&small, bytes < least ? least : bytes) == 0);
  in_thread(call_and_free, limiter, &small, NULL);
}

static void has_small_stacks(void) {
  ratelimit_config config = config_of("host");
  ratelimit_limiter *limiter;
  /* Without ratelimit_ready, the first check connects. In a child it also reopens the store. */
  if (OK(ratelimit_new(&config, &limiter))) call_on_a_small_stack(limiter);
  in_child(call_on_a_small_stack, open_limiter("inherited"));
}

static void changes_directory(void) {
  ratelimit_config config = config_of("host");
  ratelimit_limiter *limiter;
  if (!OK(ratelimit_new(&config, &limiter))) return;
  EXPECT(mkdir("elsewhere", 0700) == 0 && chdir("elsewhere") == 0);
  call_everything(limiter);
}

static void call_beside_another_secret(ratelimit_limiter *limiter) {
  EXPECT(system("mkdir elsewhere && echo another secret > elsewhere/secret") == 0 && chdir("elsewhere") == 0);
  call_everything(limiter);
}

static void changes_directory_in_a_child(void) { in_child(call_beside_another_secret, open_limiter("host")); }

static void has_a_strict_umask(void) {
  umask(0777);
  call_everything(open_limiter("host"));
  /* Root needs no permissions, so they are compared. */
  EXPECT(!has_file() || system("test \"$(stat -c %a limits limits/* | xargs)\" = '700 600 600'") == 0);
}

static void sets_a_locale(void) {
  const char *text = "SLIDING 10000/1500ms";
  char before[128] = "", after[128] = "";
  ratelimit_policy policy;
  size_t count;
  for (int i = 0; i < 2; i++) {
    EXPECT(i == 0 || setlocale(LC_ALL, ""));
    OK(ratelimit_policies_from_text(text, strlen(text), &policy, 1, &count));
    OK(ratelimit_policies_to_text(&policy, 1, i == 0 ? before : after, sizeof before, &count));
  }
  EXPECT(*before && strcmp(before, after) == 0);
  EXPECT(!getenv("LOCPATH") || strcmp(localeconv()->decimal_point, ",") == 0);
  call_everything(open_limiter("host"));
}

static void runs_out_of_descriptors(void) {
  struct rlimit usual;
  EXPECT(getrlimit(RLIMIT_NOFILE, &usual) == 0);
  for (rlim_t most = 3; most < 12; most++) {
    ratelimit_config config = config_of("short");
    ratelimit_limiter *limiter;
    ratelimit_decision decision;
    config.deadline_ms = 10;
    EXPECT(setrlimit(RLIMIT_NOFILE, &(struct rlimit){most, usual.rlim_max}) == 0);
    ratelimit_status status = ratelimit_new(&config, &limiter);
    if (status == RATELIMIT_OK) OK(ratelimit_check(limiter, &ada, 1, RATELIMIT_NOW, &decision));
    else EXPECT(status != RATELIMIT_PANICKED);
  }
  EXPECT(setrlimit(RLIMIT_NOFILE, &usual) == 0);
  call_everything(open_limiter("host"));
}

static void ignore(int number) { (void)number; }

static void interrupts_system_calls(void) {
  /* Without SA_RESTART they fail with EINTR. */
  EXPECT(sigaction(SIGALRM, &(struct sigaction){.sa_handler = ignore}, NULL) == 0);
  EXPECT(setitimer(ITIMER_REAL, &(struct itimerval){{0, 500}, {0, 500}}, NULL) == 0);
  call_everything(open_limiter("host"));
  EXPECT(setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL) == 0);
}

#define ROW(name) {#name, name}
static const struct {
  const char *name;
  void (*run)(void);
} rows[] = {
    ROW(becomes_a_daemon),
    ROW(forks_with_a_lease),
    ROW(closes_descriptors_without_a_fork),
    ROW(closes_descriptors_and_replaces_the_file),
    ROW(closes_descriptors_and_loses_the_directory),
    ROW(closes_everything_and_prints_in_a_thread),
    ROW(blocks_signals_to_wait_for_them),
    ROW(does_not_ignore_sigpipe),
    ROW(calls_in_atexit),
    ROW(calls_in_a_static_destructor),
    ROW(calls_in_the_destructor_of_a_thread_key),
    ROW(cancels_a_thread),
    ROW(cancels_a_thread_that_waits_for_a_lock),
    ROW(frees_a_limiter_in_its_own_callback),
    ROW(has_small_stacks),
    ROW(changes_directory),
    ROW(changes_directory_in_a_child),
    ROW(has_a_strict_umask),
    ROW(prints_to_closed_streams),
    ROW(sets_a_locale),
    ROW(runs_out_of_descriptors),
    ROW(interrupts_system_calls),
};

int main(int count, char **arguments) {
  store = count == 3 ? arguments[2] : NULL;
  if (store && strcmp(arguments[1], "lead") == 0) {
    open_limiter("host");
    puts("ready");
    return fflush(stdout) != 0 || getchar() != EOF;
  }
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    if (!store) puts(rows[i].name);
    else if (strcmp(arguments[1], rows[i].name) == 0) rows[i].run();
  }
  return store ? expect_report(stdout, "table") : 0;
}
