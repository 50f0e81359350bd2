#include "cgroup.h"

#include "cleanup.h"
#include "device_program.h"
#include "kernel.h"
#include "mounts.h"
#include "paths.h"

#include <errno.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/vfs.h>

enum { V1 = 1, V2 = 2, OOM_FILE_BYTES_MAX = 1023, HIERARCHY_TRIES_MAX = 100 };

static int write_limit(const struct operation *operation, struct error *err) {
  const char *path = operation->cgroup_write.path, *value = operation->cgroup_write.value;
  if (write_small_file(AT_FDCWD, path, value) == 0) return 0;
  if ((errno == ENOENT || errno == EOPNOTSUPP) && operation->cgroup_write.optional) return 0;
  return fail(err, errno, "write \"%.64s\" to %s", value, path);
}

int prepare_cgroups(const struct plan *plan, struct error *err) {
  for (uint32_t i = 0; i < plan->count; i++) {
    const struct operation *operation = &plan->operations[i];
    if (operation->kind == OP_CGROUP_DIRECTORY && make_directory(operation->path.path, err) < 0) return -1;
    if (operation->kind == OP_CGROUP_WRITE && write_limit(operation, err) < 0) return -1;
    if (operation->kind == OP_DEVICE_PROGRAM && attach_device_program(operation, err) < 0) return -1;
  }
  return 0;
}

bool joins_unified_cgroup(const struct plan *plan) {
  for (uint32_t i = 0; i < plan->count; i++) {
    if (plan->operations[i].kind == OP_CGROUP_JOIN && plan->operations[i].cgroup_join.version == V2) return true;
  }
  return false;
}

int open_unified_cgroup(const struct plan *plan, int *fd, struct error *err) {
  for (uint32_t i = 0; i < plan->count; i++) {
    const struct operation *operation = &plan->operations[i];
    if (operation->kind != OP_CGROUP_JOIN || operation->cgroup_join.version != V2) continue;
    if (*fd >= 0)
      return fail(err, EINVAL, "join cgroup %s: only one v2 cgroup is allowed", operation->cgroup_join.path);
    *fd = open(operation->cgroup_join.path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (*fd < 0) return fail(err, errno, "open cgroup %s", operation->cgroup_join.path);
  }
  return 0;
}

/* Finds the file's first line that begins with `prefix`, and copies the rest of that line into `rest`. */
static bool read_line_after(const char *path, const char *prefix, char *rest, size_t size) {
  char line[PATH_MAX];
  bool found = false;
  FILE *file = fopen(path, "re");
  if (!file) return false;
  while (!found && fgets(line, sizeof line, file)) found = !strncmp(line, prefix, strlen(prefix));
  fclose(file);
  if (!found) return false;
  line[strcspn(line, "\n")] = 0;
  return (size_t)snprintf(rest, size, "%s", line + strlen(prefix)) < size;
}

int open_nested_cgroup(const struct plan *plan, int pidfd) {
  char file[64], pid[24], cgroup[PATH_MAX] = "/sys/fs/cgroup";
  size_t mount_length = strlen(cgroup);
  snprintf(file, sizeof file, "/proc/self/fdinfo/%d", pidfd);
  if (!read_line_after(file, "Pid:\t", pid, sizeof pid)) return -1;
  snprintf(file, sizeof file, "/proc/%s/cgroup", pid);
  if (!read_line_after(file, "0::", cgroup + mount_length, sizeof cgroup - mount_length)) return -1;
  for (uint32_t i = 0; i < plan->count; i++) {
    const struct operation *operation = &plan->operations[i];
    if (operation->kind != OP_CGROUP_JOIN || operation->cgroup_join.version != V2) continue;
    size_t length = strlen(operation->cgroup_join.path);
    /* Accept only a cgroup below the container's own. In any other, the new process would escape the limits. */
    if (!strncmp(cgroup, operation->cgroup_join.path, length) && cgroup[length] == '/')
      return open(cgroup, O_PATH | O_DIRECTORY | O_CLOEXEC);
  }
  return -1;
}

int join_cgroups(const struct plan *plan, pid_t pid, struct error *err) {
  char text[24];
  snprintf(text, sizeof text, "%d", pid);
  for (uint32_t i = 0; i < plan->count; i++) {
    const struct operation *operation = &plan->operations[i];
    if (operation->kind != OP_CGROUP_JOIN || operation->cgroup_join.version != V1) continue;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/cgroup.procs", operation->cgroup_join.path);
    if (write_small_file(AT_FDCWD, path, text) < 0)
      return fail(err, errno, "join cgroup %s", operation->cgroup_join.path);
  }
  return 0;
}

/*
 * Moving a process to another cgroup waits for a machine-wide RCU grace period, about 10 ms, unless a hierarchy is
 * mounted with `favordynmods` (Linux 6.0). That option removes the wait, and adds a few nanoseconds to every fork and
 * exit on the machine. Any hierarchy will do, so this one has no controllers and no mount point. cgroup v2 does not
 * need it, because processes are created directly in their cgroup.
 */
int mount_favordynmods(void) {
  static char *settings[] = {"none", "name=enxame", "favordynmods", NULL};
  struct strings options = {settings, sizeof settings / sizeof *settings - 1};
  struct statfs status;
  if (statfs("/sys/fs/cgroup", &status) < 0 || status.f_type == CGROUP2_SUPER_MAGIC) return -1;
  /*
   * While the previous launcher's hierarchy is being destroyed, the kernel sleeps for 10 ms and restarts the call
   * (cgroup1_get_tree). A restarted fsconfig fails with EBUSY because its context is used up, so each attempt needs a
   * new context.
   */
  for (int tries = 0; tries < HIERARCHY_TRIES_MAX; tries++) {
    struct error err = {0};
    int mount = make_filesystem("cgroup", "cgroup", &options, 0, &err);
    if (mount >= 0 || err.code != EBUSY) return mount;
  }
  return -1;
}

uint64_t read_oom_kills(const char *path) {
  char text[OOM_FILE_BYTES_MAX + 1];
  autoclose int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
  ssize_t length = fd < 0 ? -1 : read(fd, text, OOM_FILE_BYTES_MAX);
  if (length <= 0) return 0;
  text[length] = 0;
  const char *line = strstr(text, "oom_kill ");
  return line ? strtoull(line + strlen("oom_kill "), NULL, 10) : 0;
}
