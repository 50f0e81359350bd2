#include "freeze.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum outcome { released = 0, failed = 1, timed_out = 3 };
enum { check_us = 500, niceness = -20 };

struct freeze {
  const char *freeze_word, *thaw_word, *frozen_line;
  /* The control file and the state file of each cgroup. */
  char **files;
  int file_count;
  int64_t deadline_us;
};

static int64_t now_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000LL + now.tv_nsec / 1000;
}

static bool write_word(const char *path, const char *word) {
  int fd = open(path, O_WRONLY);
  bool is_written = fd >= 0 && write(fd, word, strlen(word)) >= 0;
  if (fd >= 0) close(fd);
  return is_written;
}

/* Whether errno says that the cgroup is gone, as it is when its container has exited meanwhile. */
static bool is_gone(void) {
  return errno == ENOENT || errno == ENODEV;
}

static bool write_all(const struct freeze *freeze, const char *word) {
  bool is_done = true;
  for (int at = 0; at < freeze->file_count; at += 2) {
    if (write_word(freeze->files[at], word) || is_gone()) continue;
    perror(freeze->files[at]);
    is_done = false;
  }
  return is_done;
}

static bool are_frozen(const struct freeze *freeze) {
  for (int at = 1; at < freeze->file_count; at += 2) {
    char text[256] = {0};
    int fd = open(freeze->files[at], O_RDONLY);
    bool is_read = fd >= 0 && read(fd, text, sizeof text - 1) >= 0;
    if (fd >= 0) close(fd);
    if (is_read ? !strstr(text, freeze->frozen_line) : !is_gone()) return false;
  }
  return true;
}

static enum outcome hold(const struct freeze *freeze) {
  bool is_frozen = false;
  for (;;) {
    /* A process that forks meanwhile can keep v1's freezer from finishing, so the request is repeated. */
    if (!is_frozen && !write_all(freeze, freeze->freeze_word)) return failed;
    if (!is_frozen && (is_frozen = are_frozen(freeze))) dprintf(STDOUT_FILENO, "frozen\n");
    int64_t wait_us = freeze->deadline_us - now_us();
    if (wait_us <= 0) return timed_out;
    if (!is_frozen) wait_us = check_us;
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    if (ppoll(&input, 1, &(struct timespec){wait_us / 1000000, wait_us % 1000000 * 1000}, NULL) > 0)
      return is_frozen ? released : failed;
  }
}

int freeze_cgroups(int argc, char **argv) {
  /* Protect this process from the signals, OOM kills and CPU starvation that may hit the agent. */
  sigset_t all;
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, NULL);
  write_word("/proc/self/oom_score_adj", "-1000");
  setpriority(PRIO_PROCESS, 0, niceness);
  int64_t start_us = now_us();
  struct freeze freeze = {argv[1], argv[2], argv[3], argv + 4, argc - 4, start_us + atoll(argv[0]) * 1000};
  enum outcome outcome = hold(&freeze);
  if (!write_all(&freeze, freeze.thaw_word)) return failed;
  if (outcome == released) printf("%lld\n", (long long)(now_us() - start_us));
  return outcome;
}
