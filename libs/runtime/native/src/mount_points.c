#include "mount_points.h"

#include "cleanup.h"
#include "kernel.h"
#include "paths.h"

#include <errno.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/vfs.h>

/* Links may lead to places inside /dev, because images have links such as /run/shm. */
static const struct system_directory {
  const char *path;
  bool guards_inside;
} system_directories[] = {{"/proc", true}, {"/sys", true}, {"/dev", false}, {NULL, false}};

static const char *const kernel_types[] = {"proc", "sysfs", "devpts", "mqueue", "cgroup", "cgroup2", NULL};

/* Returns the rest of `path` after `directory`, "" if they are the same, or NULL if `path` is not written below it. */
static const char *path_below(const char *directory, const char *path) {
  for (;;) {
    directory += strspn(directory, "/");
    path += strspn(path, "/");
    size_t length = strcspn(directory, "/");
    if (length == 0) return path;
    if (length != strcspn(path, "/") || strncmp(directory, path, length) != 0) return NULL;
    directory += length;
    path += length;
  }
}

/* Fails if `directory` or one of its parents is a link. A missing directory is fine. */
static int refuse_links(int root, const char *directory, const char *target, struct error *err) {
  char prefix[PATH_MAX];
  for (size_t end = 0; directory[end];) {
    end += strspn(directory + end, "/");
    end += strcspn(directory + end, "/");
    snprintf(prefix, sizeof prefix, "%.*s", (int)end, directory);
    autoclose int fd = resolve_without_links(root, prefix);
    if (fd < 0 && errno == ELOOP) {
      return fail(err, 0, "cannot mount on %s: %s is a symbolic link in the container, and must be a directory", target,
                  prefix);
    }
  }
  return 0;
}

static int read_path(int fd, char path[PATH_MAX]) {
  char link[40];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t length = readlink(link, path, PATH_MAX - 1);
  if (length < 0) return -1;
  path[length] = 0;
  return 0;
}

/* Checks rule 2 for `target`, the descriptor that `path` has resolved to. The kernel says where that is. */
static int check_resolved(int root, int target, const char *path, struct error *err) {
  char root_path[PATH_MAX], target_path[PATH_MAX];
  if (read_path(root, root_path) < 0 || read_path(target, target_path) < 0)
    return fail(err, errno, "resolve %s in the container", path);
  const char *resolved = path_below(root_path, target_path);
  if (!resolved) return fail(err, 0, "cannot mount on %s: it was moved out of the container", path);
  bool refused = !*resolved;
  for (const struct system_directory *system = system_directories; system->path; system++) {
    const char *rest = path_below(system->path, resolved);
    if (rest && (system->guards_inside || !*rest) && !path_below(system->path, path)) refused = true;
  }
  if (!refused) return 0;
  return fail(err, 0, "cannot mount on %s: it leads to /%s in the container; use another target", path, resolved);
}

int make_mount_point(int root, const char *path, bool directory, struct error *err) {
  for (const struct system_directory *system = system_directories; system->path; system++) {
    if (path_below(system->path, path) && refuse_links(root, system->path, path, err) < 0) return -1;
  }
  autoclose int target = make_target_in_root(root, path, directory, err);
  return target < 0 || check_resolved(root, target, path, err) < 0 ? -1 : keep_descriptor(&target);
}

int make_filesystem_mount_point(int root, const char *path, const char *type, struct error *err) {
  const char *const *kernel_type = kernel_types;
  while (*kernel_type && strcmp(*kernel_type, type) != 0) kernel_type++;
  if (!*kernel_type) return make_mount_point(root, path, true, err);
  if (refuse_links(root, path, path, err) < 0) return -1;
  autoclose int made = make_mount_point(root, path, true, err);
  if (made < 0) return -1;
  /* Whoever shares the directory may have put a link there since the check. */
  int target = resolve_without_links(root, path);
  return target >= 0 ? target : fail(err, errno, "resolve %s in the container", path);
}

int check_system_directories(int root, struct error *err) {
  for (const struct system_directory *system = system_directories; system->path; system++) {
    if (refuse_links(root, system->path, system->path, err) < 0) return -1;
  }
  return 0;
}

int check_mounted(int root, const char *path, struct error *err) {
  autoclose int target = resolve_in_root(root, path);
  if (target >= 0) return check_resolved(root, target, path, err);
  /* A later mount may cover an earlier one. */
  return errno == ENOENT ? 0 : fail(err, errno, "resolve %s in the container", path);
}

/* Returns the file system's magic number if the operation mounts proc or sysfs, and otherwise 0. */
static long magic_of(const struct operation *operation) {
  if (operation->kind != OP_MOUNT) return 0;
  if (!strcmp(operation->mount.type, "proc")) return PROC_SUPER_MAGIC;
  return !strcmp(operation->mount.type, "sysfs") ? SYSFS_MAGIC : 0;
}

static int open_kernel_mount(int root, const struct operation *operation, struct error *err) {
  autoclose int mount = resolve_without_links(root, operation->mount.target);
  struct statfs filesystem;
  if (mount >= 0 && fstatfs(mount, &filesystem) == 0 && filesystem.f_type == magic_of(operation))
    return keep_descriptor(&mount);
  return fail(err, 0, "cannot protect the files in %s: its %s mount was covered or moved", operation->mount.target,
              operation->mount.type);
}

int open_protected_path(const struct plan *plan, int root, const char *path, int *fd, struct error *err) {
  autoclose int mount = -1;
  const char *rest = NULL;
  for (uint32_t i = 0; !rest && i < plan->count; i++) {
    const struct operation *operation = &plan->operations[i];
    rest = magic_of(operation) ? path_below(operation->mount.target, path) : NULL;
    if (rest && (mount = open_kernel_mount(root, operation, err)) < 0) return -1;
  }
  *fd = rest ? resolve_beneath(mount, *rest ? rest : ".") : resolve_in_root(root, path);
  return *fd >= 0 || errno == ENOENT || errno == ENOTDIR ? 0 : fail(err, errno, "protect %s", path);
}
