#include "user_namespace.h"

#include "channel.h"
#include "cleanup.h"
#include "id_maps.h"
#include "join.h"
#include "kernel.h"
#include "mapped_binds.h"
#include "mounts.h"
#include "paths.h"
#include "root.h"

#include <errno.h>
#include <limits.h>
#include <linux/capability.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

enum { MAP_BYTES_MAX = 4095, MAP_LINE_BYTES = 48 };

/*
 * The ID map line for the node's root user. Files that this user creates in a container's root file system get this
 * otherwise unused ID on disk, until the code that created them sets their real owner.
 */
static const char disk_id_of_node[] = "4294967294 0 1\n";

struct id_map {
  char lines[MAP_BYTES_MAX + 1];
};

void end_assistance(struct assistance *assistance) {
  close_descriptor(&assistance->root);
  close_descriptor(&assistance->disk_ids);
}

bool has_user_namespace(const struct plan *plan) {
  return find_operation(plan, OP_ID_MAPS) != NULL;
}

static bool is_assisted(const struct operation *operation) {
  switch (operation->kind) {
    case OP_STDIO:
    case OP_OVERLAY_ROOT:
    case OP_BIND_ROOT:
    case OP_BIND:
    case OP_IMAGE_MOUNT:
    case OP_DEVICE:
    case OP_RLIMIT:
    case OP_OOM_SCORE:
      return true;
    case OP_MOUNT:
      /*
       * The parent mounts a tmpfs that may hold devices, because they do not work on a filesystem that a user namespace
       * owns.
       */
      return !strcmp(operation->mount.type, "tmpfs") && !(operation->mount.attributes & MOUNT_ATTR_NODEV);
    default:
      return false;
  }
}

uint32_t end_of_assisted(const struct plan *plan, uint32_t index) {
  if (!has_user_namespace(plan)) return index;
  while (index < plan->count && is_assisted(&plan->operations[index])) index++;
  return index;
}

static int read_map(pid_t pid, const char *file, struct id_map *map, struct error *err) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/%s", pid, file);
  autoclose int fd = open(path, O_RDONLY | O_CLOEXEC);
  ssize_t length = fd < 0 ? -1 : read(fd, map->lines, MAP_BYTES_MAX);
  if (length < 0) return fail(err, errno, "read %s", path);
  map->lines[length] = 0;
  return 0;
}

static int read_maps(pid_t pid, struct id_map *uids, struct id_map *gids, struct error *err) {
  return read_map(pid, "uid_map", uids, err) < 0 ? -1 : read_map(pid, "gid_map", gids, err);
}

/* Maps a container's id to the node's; -1 for an unmapped one. */
static int64_t id_on_node(const char *lines, int64_t id) {
  long long inside, outside, count;
  const char *line = lines;
  while (line && sscanf(line, "%lld %lld %lld", &inside, &outside, &count) == 3) {
    if (id >= inside && id < inside + count) return outside + id - inside;
    line = strchr(line, '\n');
    if (line) line++;
  }
  return -1;
}

void root_of_plan(const struct plan *plan, uid_t *uid, gid_t *gid) {
  const struct operation *maps = find_operation(plan, OP_ID_MAPS);
  *uid = maps ? (uid_t)id_on_node(maps->id_maps.uids, 0) : 0;
  *gid = maps ? (gid_t)id_on_node(maps->id_maps.gids, 0) : 0;
}

int map_ids(const struct plan *plan, pid_t pid, struct error *err) {
  const struct operation *maps = find_operation(plan, OP_ID_MAPS);
  if (!maps || joins_namespace(plan, CLONE_NEWUSER)) return 0;
  if (write_id_map(pid, "uid_map", maps->id_maps.uids, err) < 0) return -1;
  return write_id_map(pid, "gid_map", maps->id_maps.gids, err);
}

/*
 * Files on disk keep the container's own IDs, whatever its IDs on the node are, so one copy of an image serves all
 * containers. Mounts take their ID map from a user namespace, and this one is created only for that. The node's root is
 * mapped too, because it could otherwise not create files in the root of a running container (docker cp).
 */
static int make_disk_ids(const char *uids, const char *gids, struct error *err) {
  char uid_lines[MAP_BYTES_MAX + MAP_LINE_BYTES], gid_lines[MAP_BYTES_MAX + MAP_LINE_BYTES];
  snprintf(uid_lines, sizeof uid_lines, "%.*s%s", MAP_BYTES_MAX, uids, disk_id_of_node);
  snprintf(gid_lines, sizeof gid_lines, "%.*s%s", MAP_BYTES_MAX, gids, disk_id_of_node);
  return make_id_maps(uid_lines, gid_lines, err);
}

int open_disk_ids(const struct plan *plan, int *ids, struct error *err) {
  const struct operation *maps = find_operation(plan, OP_ID_MAPS);
  *ids = maps ? make_disk_ids(maps->id_maps.uids, maps->id_maps.gids, err) : -1;
  return maps && *ids < 0 ? -1 : 0;
}

static int raise_own_capabilities(void) {
  struct __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3, 0};
  struct __user_cap_data_struct data[2];
  if (syscall(SYS_capget, &header, data) < 0) return -1;
  for (int i = 0; i < 2; i++) data[i].effective = data[i].permitted;
  return (int)syscall(SYS_capset, &header, data);
}

/* Sets fsuid and fsgid for new files, then restores the capabilities over files that the kernel drops with them. */
static int make_files_as(uid_t uid, gid_t gid, struct error *err) {
  setfsgid(gid);
  setfsuid(uid);
  return raise_own_capabilities() == 0 ? 0 : fail(err, errno, "create files as %u", uid);
}

int give_ends(const struct ends *ends, uid_t uid, gid_t gid, struct error *err) {
  for (int i = 0; i < 3; i++) {
    int fd = ends->child[i];
    struct stat status;
    if (fd < 0 || fstat(fd, &status) < 0 || (!S_ISFIFO(status.st_mode) && !isatty(fd))) continue;
    if (fchown(fd, uid, gid) < 0) return fail(err, errno, "give descriptor %d to the container", i);
  }
  return 0;
}

static int raise_limit(pid_t pid, const struct operation *operation, struct error *err) {
  struct rlimit limit = {(rlim_t)operation->rlimit.soft, (rlim_t)operation->rlimit.hard};
  if (prlimit(pid, (__rlimit_resource_t)operation->rlimit.resource, &limit, NULL) == 0) return 0;
  return fail(err, errno, "set limit %d", (int)operation->rlimit.resource);
}

static int write_oom_score(pid_t pid, int64_t value, struct error *err) {
  char path[64], text[32];
  snprintf(path, sizeof path, "/proc/%d/oom_score_adj", pid);
  snprintf(text, sizeof text, "%lld", (long long)value);
  return write_small_file(AT_FDCWD, path, text) == 0 ? 0 : fail(err, errno, "set oom_score_adj %s", text);
}

static int make_owned_device(const struct assistance *with, const struct operation *operation, struct error *err) {
  struct operation owned = *operation;
  struct id_map uids, gids;
  if (read_maps(with->process->pid, &uids, &gids, err) < 0) return -1;
  /* An unmapped owner becomes -1, which leaves the device owned by the container's root. */
  owned.device.uid = id_on_node(uids.lines, operation->device.uid);
  owned.device.gid = id_on_node(gids.lines, operation->device.gid);
  return make_device(with->root, &owned, err);
}

static int take_root(struct assistance *with, int root) {
  with->root = root;
  return root < 0 ? -1 : 0;
}

/* Runs in the mount namespace of the new process. `source` is the cloned source of a bind. */
static int build_root(struct assistance *with, const struct operation *operation, int source, struct error *err) {
  if (operation->kind == OP_OVERLAY_ROOT) return take_root(with, mount_overlay_root(operation, with->disk_ids, err));
  if (operation->kind == OP_BIND_ROOT) return take_root(with, mount_bind_root(operation, err));
  if (with->root < 0) return fail(err, EINVAL, "operation %d needs the root to be set up first", (int)operation->kind);
  if (operation->kind == OP_MOUNT) return mount_filesystem(with->root, operation, err);
  if (operation->kind == OP_IMAGE_MOUNT) return mount_image(with->root, operation, with->disk_ids, err);
  if (operation->kind == OP_DEVICE) return make_owned_device(with, operation, err);
  return mount_bind(with->root, operation, source, err);
}

/*
 * Executes the operation and returns true if it does not need the process's mount namespace. Otherwise returns false.
 */
static bool do_from_here(struct assistance *with, const struct operation *operation, int *result, struct error *err) {
  if (operation->kind == OP_STDIO) *result = give_ends(with->ends, with->uid, with->gid, err);
  else if (operation->kind == OP_RLIMIT) *result = raise_limit(with->process->pid, operation, err);
  else if (operation->kind == OP_OOM_SCORE)
    *result = write_oom_score(with->process->pid, operation->oom_score.value, err);
  else return false;
  return true;
}

/*
 * Clones a bind's source while still in the node's mount namespace, so that the bind can share the node's mount
 * propagation.
 */
static int take_source(const struct assistance *with, const struct operation *operation, struct error *err) {
  if (is_mapped_bind(operation)) return take_mapped_bind(operation, err);
  int source = operation->kind == OP_BIND ? clone_bind_source(operation, err) : -1;
  /*
   * Ignore a failure to map the IDs. On a file system without ID-mapped mounts, the bind still works, but its files
   * belong to no user of the container.
   */
  if (source >= 0 && operation->bind.disk_ids) show_with_ids(source, with->disk_ids, false);
  return source;
}

/*
 * Executes operations in the process's mount namespace. No code of the container runs yet, so nothing there can trick
 * the parent.
 */
static int do_there(struct assistance *with, uint32_t end, const int *sources, struct error *err) {
  autoclose int own = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
  autoclose int folder = open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);
  if (own < 0 || folder < 0) return fail(err, errno, "open the shim's mounts");
  if (setns(with->process->pidfd, CLONE_NEWNS) < 0) return fail(err, errno, "enter the mounts of the new process");
  mode_t mask = umask(0);
  int result = make_files_as(with->uid, with->gid, err);
  for (uint32_t i = with->next; result == 0 && i < end; i++) {
    result = build_root(with, &with->plan->operations[i], sources[i - with->next], err);
  }
  umask(mask);
  struct error ignored;
  /* The parent must not continue unless it is back in its own mount namespace. */
  if (make_files_as(0, 0, &ignored) < 0 || setns(own, CLONE_NEWNS) < 0 || fchdir(folder) < 0) _exit(EXIT_BEFORE_EXEC);
  return result;
}

static int do_run(struct assistance *with, uint32_t end, struct error *err) {
  autofree int *sources = calloc(end - with->next, sizeof *sources);
  bool is_there = false;
  if (!sources) return fail(err, ENOMEM, "assist the new process");
  for (uint32_t i = with->next; i < end; i++) {
    const struct operation *operation = &with->plan->operations[i];
    int result = 0;
    if (do_from_here(with, operation, &result, err)) {
      if (result < 0) return -1;
      continue;
    }
    is_there = true;
    sources[i - with->next] = take_source(with, operation, err);
    if (operation->kind == OP_BIND && sources[i - with->next] < 0) return -1;
  }
  return is_there ? do_there(with, end, sources, err) : 0;
}

static int learn_ids(struct assistance *with, struct error *err) {
  struct id_map uids, gids;
  if (read_maps(with->process->pid, &uids, &gids, err) < 0) return -1;
  int64_t uid = id_on_node(uids.lines, 0), gid = id_on_node(gids.lines, 0);
  if (uid < 0 || gid < 0) return fail(err, EINVAL, "the user namespace has no root");
  with->uid = (uid_t)uid;
  with->gid = (gid_t)gid;
  if (!find_operation(with->plan, OP_OVERLAY_ROOT)) return 0;
  with->disk_ids = make_disk_ids(uids.lines, gids.lines, err);
  return with->disk_ids < 0 ? -1 : 0;
}

int assist(struct assistance *with, struct error *err) {
  const struct plan *plan = with->plan;
  if (with->next == 0 && learn_ids(with, err) < 0) return -1;
  while (with->next < plan->count && end_of_assisted(plan, with->next) == with->next) with->next++;
  uint32_t end = end_of_assisted(plan, with->next);
  if (end == with->next) return fail(err, EINVAL, "the new process requested an operation that is not in its plan");
  if (do_run(with, end, err) < 0) return -1;
  with->next = end;
  return channel_send(with->process->channel, CHANNEL_ASSISTED, with->root) == 0
             ? 0
             : fail(err, errno, "assist the new process");
}

/*
 * Entering a user namespace permanently drops the node's privileges, so a helper process does it. The helper shares the
 * caller's memory and has exited when this returns. It must stay in the caller's pid namespace, in which it gets the
 * child's pid.
 */
pid_t clone_in_user_namespace(int user, int pid, const struct clone_args *arguments, int *pidfd, struct error *err) {
  struct clone_args own = *arguments;
  own.flags = (own.flags & ~(uint64_t)CLONE_PIDFD) | CLONE_PARENT;
  own.exit_signal = 0;
  volatile pid_t made = -1;
  volatile int code = 0;
  pid_t guide = vfork();
  if (guide < 0) return fail(err, errno, "clone");
  if (guide == 0) {
    bool ready = (pid < 0 || setns(pid, CLONE_NEWPID) == 0) && setns(user, CLONE_NEWUSER) == 0;
    pid_t child = ready ? sys_clone3(&own) : -1;
    if (child == 0) return 0;
    code = errno;
    made = child;
    _exit(0);
  }
  while (waitpid(guide, NULL, 0) < 0 && errno == EINTR) continue;
  if (made < 0) return fail(err, code, "clone into the user namespace of another container");
  *pidfd = (int)syscall(SYS_pidfd_open, made, 0);
  return *pidfd < 0 ? fail(err, errno, "open the new process") : made;
}
