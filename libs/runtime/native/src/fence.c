#include "fence.h"

#include "paths.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

enum { check_us = 100000, niceness = -20, open_folders_max = 16 };

/* The file starts with the number. Returns false, with errno set, if it cannot be read. */
static bool read_number(const char *path, double *number) {
  char text[64] = {0};
  int fd = open(path, O_RDONLY);
  if (fd < 0) return false;
  bool is_read = read(fd, text, sizeof text - 1) >= 0;
  close(fd);
  if (is_read) *number = strtod(text, NULL);
  return is_read;
}

/* Returns false if there is no deadline. If a file cannot be read, the deadline does not get later. */
static bool read_deadline(char **paths, double *deadline_ms) {
  double earliest_ms = -1;
  for (char **path = paths; *path; path++) {
    double each_ms = *deadline_ms;
    if (!read_number(*path, &each_ms) && errno == ENOENT) continue;
    if (earliest_ms < 0 || each_ms < earliest_ms) earliest_ms = each_ms;
  }
  *deadline_ms = earliest_ms;
  return earliest_ms >= 0;
}

static int kill_listed(const char *path, const struct stat *status, int kind, struct FTW *place) {
  (void)status;
  FILE *list = kind == FTW_F && strcmp(path + place->base, "cgroup.procs") == 0 ? fopen(path, "r") : NULL;
  if (!list) return 0;
  /* A process of another PID namespace is listed as 0, which `kill` would take for this process group. */
  for (int pid; fscanf(list, "%d", &pid) == 1;)
    if (pid > 0) kill(pid, SIGKILL);
  fclose(list);
  return 0;
}

/* On cgroup v1, a frozen process dies only when it is thawed, but it runs no more of its program. */
static void kill_cgroup(const char *cgroup) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/cgroup.kill", cgroup);
  if (access(path, F_OK) < 0 || write_small_file(AT_FDCWD, path, "1") < 0)
    nftw(cgroup, kill_listed, open_folders_max, FTW_PHYS);
}

int fence_cgroup(char **argv) {
  const char *cgroup = argv[0], *number_path = argv[2];
  double own_number = strtod(argv[1], NULL), deadline_ms = 0;
  /* A signal, a lack of memory or CPU starvation that hits the agent must not also hit this process. */
  sigset_t all;
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, NULL);
  write_small_file(AT_FDCWD, "/proc/self/oom_score_adj", "-1000");
  setpriority(PRIO_PROCESS, 0, niceness);
  mlockall(MCL_CURRENT);
  for (bool is_ready = false;; is_ready = true) {
    double number = 0, uptime_s = 0;
    if (read_number(number_path, &number) && number > own_number) return 0;
    /* The time is read first, so that a stall between the two reads cannot end a lease that was renewed. */
    bool has_time = read_number("/proc/uptime", &uptime_s);
    if ((access(cgroup, F_OK) < 0 && errno == ENOENT) || !read_deadline(argv + 3, &deadline_ms)) break;
    if (!has_time || uptime_s * 1000 >= deadline_ms) kill_cgroup(cgroup);
    if (!is_ready) dprintf(STDOUT_FILENO, "ready\n");
    usleep(check_us);
  }
  unlink(number_path);
  return 0;
}
