#include "id_maps.h"

#include "cleanup.h"
#include "kernel.h"
#include "paths.h"

#include <errno.h>
#include <stdio.h>
#include <sys/wait.h>

int write_id_map(pid_t pid, const char *file, const char *lines, struct error *err) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/%s", pid, file);
  return write_small_file(AT_FDCWD, path, lines) == 0 ? 0 : fail(err, errno, "write %s \"%.100s\"", file, lines);
}

static int open_user_namespace(pid_t pid, struct error *err) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/ns/user", pid);
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  return fd >= 0 ? fd : fail(err, errno, "open %s", path);
}

int make_id_maps(const char *uids, const char *gids, struct error *err) {
  int pidfd = -1;
  struct clone_args arguments = {
      .flags = CLONE_NEWUSER | CLONE_PIDFD, .pidfd = (uint64_t)(uintptr_t)&pidfd, .exit_signal = SIGCHLD};
  pid_t pid = sys_clone3(&arguments);
  if (pid < 0) return fail(err, errno, "create a user namespace");
  if (pid == 0) {
    for (;;) pause();
  }
  int fd = -1;
  if (write_id_map(pid, "uid_map", uids, err) == 0 && write_id_map(pid, "gid_map", gids, err) == 0) {
    fd = open_user_namespace(pid, err);
  }
  sys_pidfd_send_signal(pidfd, SIGKILL);
  while (waitpid(pid, NULL, 0) < 0 && errno == EINTR) continue;
  close(pidfd);
  return fd;
}
