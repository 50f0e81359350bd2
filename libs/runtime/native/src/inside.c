#include "inside.h"

#include "app_armor.h"
#include "channel.h"
#include "cleanup.h"
#include "hooks.h"
#include "identity.h"
#include "init.h"
#include "join.h"
#include "kernel.h"
#include "mapped_binds.h"
#include "mounts.h"
#include "netlink.h"
#include "paths.h"
#include "root.h"
#include "terminal.h"
#include "user_namespace.h"

#include <errno.h>
#include <limits.h>
#include <linux/keyctl.h>
#include <poll.h>
#include <sched.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>

struct setup {
  const struct plan *plan;
  struct inside *inside;
  const struct operation *stdio;
  int root;
  int null_device;
  /* A private procfs without a mount point, so that nothing in the container can cover or replace it. */
  int procfs;
  int terminal;
  bool has_interfaces;
  bool has_cgroups;
  /* The pid as the node sees it. 0 until the parent sends it for the hooks. */
  pid_t pid;
  /*
   * The cloned sources of binds that share mounts with the node or come from another container, indexed by operation.
   * NULL if there are none.
   */
  int *shared;
};

static int await_parent(struct setup *setup, enum channel_message message, struct error *err) {
  int fd = -1;
  int received = channel_receive(setup->inside->channel, &fd, err);
  return received == (int)message ? 0 : fail(err, EPIPE, "the shim has exited");
}

static int need_interfaces(struct setup *setup, struct error *err) {
  if (setup->has_interfaces) return 0;
  setup->has_interfaces = true;
  return await_parent(setup, CHANNEL_INTERFACES, err);
}

/*
 * A cgroup namespace is rooted at the current cgroup, so it is created after the parent has moved this process into its
 * cgroups.
 */
static int need_cgroups(struct setup *setup, struct error *err) {
  if (setup->has_cgroups) return 0;
  setup->has_cgroups = true;
  if (need_interfaces(setup, err) < 0 || await_parent(setup, CHANNEL_JOINED, err) < 0) return -1;
  const struct operation *namespaces = find_operation(setup->plan, OP_NAMESPACES);
  bool wanted = setup->inside->container < 0 && namespaces && namespaces->namespaces.cgroup;
  return !wanted || unshare(CLONE_NEWCGROUP) == 0 ? 0 : fail(err, errno, "create a cgroup namespace");
}

static int open_procfs(struct setup *setup, struct error *err) {
  if (setup->procfs < 0) setup->procfs = make_filesystem("proc", "proc", NULL, 0, err);
  return setup->procfs < 0 ? -1 : 0;
}

static int write_sysctl(struct setup *setup, const struct operation *operation, struct error *err) {
  char path[PATH_MAX];
  const char *name = operation->sysctl.name;
  if (open_procfs(setup, err) < 0) return -1;
  if (strstr(name, "..") || snprintf(path, sizeof path, "sys/%s", name) >= (int)sizeof path) {
    return fail(err, EINVAL, "sysctl %.100s", name);
  }
  if (!strchr(name, '/')) {
    for (char *at = path; *at; at++) *at = *at == '.' ? '/' : *at;
  }
  if (write_small_file(setup->procfs, path, operation->sysctl.value) == 0) return 0;
  if (errno == ENOENT && operation->sysctl.optional) return 0;
  return fail(err, errno, "sysctl %s", name);
}

static int write_oom_score(struct setup *setup, int64_t value, struct error *err) {
  char path[64], text[32];
  if (open_procfs(setup, err) < 0) return -1;
  snprintf(path, sizeof path, "%d/oom_score_adj", getpid());
  snprintf(text, sizeof text, "%lld", (long long)value);
  return write_small_file(setup->procfs, path, text) == 0 ? 0 : fail(err, errno, "set oom_score_adj %s", text);
}

static int set_limit(const struct operation *operation, struct error *err) {
  struct rlimit limit = {(rlim_t)operation->rlimit.soft, (rlim_t)operation->rlimit.hard};
  if (setrlimit((__rlimit_resource_t)operation->rlimit.resource, &limit) == 0) return 0;
  return fail(err, errno, "set limit %d", (int)operation->rlimit.resource);
}

static int set_hostname(const struct operation *operation, struct error *err) {
  const char *name = operation->hostname.name, *domain = operation->hostname.domain_name;
  if (sethostname(name, strlen(name)) < 0) return fail(err, errno, "set hostname %s", name);
  if (*domain && setdomainname(domain, strlen(domain)) < 0) return fail(err, errno, "set domain name %s", domain);
  return 0;
}

static int make_folder(int root, const struct operation *operation, struct error *err) {
  autoclose int fd = make_directory_in_root(root, operation->directory.path, (mode_t)operation->directory.mode & 07777,
                                            (uid_t)operation->directory.uid, (gid_t)operation->directory.gid, err);
  return fd < 0 ? -1 : 0;
}

/*
 * Creates the terminal, if one is wanted and missing. It comes from the container's own devpts, which must be mounted.
 */
static int need_terminal(struct setup *setup, struct error *err) {
  if (!setup->stdio || !setup->stdio->stdio.tty || setup->terminal >= 0) return 0;
  autoclose int devpts = find_devpts(setup->root);
  autoclose int master = -1;
  const struct operation *stdio = setup->stdio;
  if (make_terminal(devpts, stdio->stdio.rows, stdio->stdio.columns, &master, &setup->terminal, err) < 0) return -1;
  if (channel_send(setup->inside->channel, CHANNEL_TERMINAL, master) < 0)
    return fail(err, errno, "send the terminal to the shim");
  return 0;
}

static int bind_console(struct setup *setup, struct error *err) {
  if (need_terminal(setup, err) < 0) return -1;
  if (setup->terminal < 0) return fail(err, EINVAL, "console: the container has no terminal");
  return bind_descriptor(setup->root, setup->terminal, "dev/console", err);
}

static int hand_over_devpts(struct setup *setup, struct error *err) {
  autoclose int devpts = find_devpts(setup->root);
  if (devpts < 0) return 0;
  return channel_send(setup->inside->channel, CHANNEL_DEVPTS, devpts) == 0
             ? 0
             : fail(err, errno, "send devpts to the shim");
}

/*
 * Called when all namespaces and mounts exist, but before pivot_root. The parent runs its hooks first, then this
 * process runs the createContainer hooks.
 */
static int run_create_hooks(struct setup *setup, struct error *err) {
  const struct plan *plan = setup->plan;
  bool wanted = has_hooks(plan, HOOK_PRESTART) || has_hooks(plan, HOOK_CREATE_RUNTIME) ||
                has_hooks(plan, HOOK_CREATE_CONTAINER) || has_hooks(plan, HOOK_START_CONTAINER);
  if (!wanted) return 0;
  if (need_cgroups(setup, err) < 0) return -1;
  if (channel_send(setup->inside->channel, CHANNEL_MOUNTED, -1) < 0) return fail(err, errno, "report to the shim");
  setup->pid = channel_await_hooked(setup->inside->channel, err);
  if (setup->pid < 0) return -1;
  return run_hooks(plan, HOOK_CREATE_CONTAINER, "created", setup->pid, err);
}

static int pivot(struct setup *setup, const struct operation *operation, struct error *err) {
  if (need_terminal(setup, err) < 0 || hand_over_devpts(setup, err) < 0 || run_create_hooks(setup, err) < 0) return -1;
  return pivot_into(setup->root, operation->pivot_root.read_only != 0, operation->pivot_root.move != 0, err);
}

/*
 * Clones the sources of binds that are not private or that come from another container, before anything else is
 * mounted. A clone is a peer of the node's mount only until the new namespace's propagation is changed. Cloning from
 * another container's mount namespace resets this process's root.
 */
static int take_shared_binds(struct setup *setup, struct error *err) {
  const struct plan *plan = setup->plan;
  for (uint32_t i = 0; i < plan->count; i++) {
    const struct operation *operation = &plan->operations[i];
    if (operation->kind != OP_BIND || is_mapped_bind(operation)) continue;
    if (operation->bind.propagation == PROPAGATION_PRIVATE && !*operation->bind.mount_namespace) continue;
    if (!setup->shared) {
      setup->shared = malloc(plan->count * sizeof *setup->shared);
      if (!setup->shared) return fail(err, ENOMEM, "receive shared bind mounts");
      for (uint32_t j = 0; j < plan->count; j++) setup->shared[j] = -1;
    }
    setup->shared[i] = clone_bind_source(operation, err);
    if (setup->shared[i] < 0) return -1;
  }
  return 0;
}

static int make_bind(struct setup *setup, const struct operation *operation, struct error *err) {
  ptrdiff_t index = operation - setup->plan->operations;
  const struct mapped_binds *mapped = setup->inside->mapped_binds;
  if (is_mapped_bind(operation) && !(mapped && mapped->mounts))
    return fail(err, EINVAL, "bind %s: no ID mapping was prepared", operation->bind.source);
  int taken = is_mapped_bind(operation) ? mapped->mounts[index] : setup->shared ? setup->shared[index] : -1;
  return mount_bind(setup->root, operation, taken, err);
}

static int take_root(struct setup *setup, int root) {
  setup->root = root;
  return root < 0 ? -1 : 0;
}

/*
 * Mounts a v1 hierarchy with the container's own cgroup at the top, where programs read their limits, although the
 * container is in the node's cgroup namespace. A mount's root depends on the cgroup namespace that it is created in, so
 * a temporary one is used.
 */
static int mount_own_cgroup(struct setup *setup, const struct operation *operation, struct error *err) {
  autoclose int node = open("/proc/self/ns/cgroup", O_RDONLY | O_CLOEXEC);
  if (node < 0 || unshare(CLONE_NEWCGROUP) < 0) return fail(err, errno, "leave the node's cgroup namespace");
  if (mount_filesystem(setup->root, operation, err) < 0) return -1;
  return setns(node, CLONE_NEWCGROUP) == 0 ? 0 : fail(err, errno, "return to the node's cgroup namespace");
}

static int mount_cgroup(struct setup *setup, const struct operation *operation, struct error *err) {
  if (need_cgroups(setup, err) < 0) return -1;
  const struct operation *namespaces = find_operation(setup->plan, OP_NAMESPACES);
  bool shares = namespaces && !namespaces->namespaces.cgroup;
  if (shares && !strcmp(operation->mount.type, "cgroup")) return mount_own_cgroup(setup, operation, err);
  return mount_filesystem(setup->root, operation, err);
}

/* Executes the operations that only new containers have, before pivot_root. */
static int build_root(struct setup *setup, const struct operation *operation, struct error *err) {
  int root = setup->root;
  if (operation->kind == OP_ROOT_PROPAGATION) {
    if (!has_user_namespace(setup->plan) && take_shared_binds(setup, err) < 0) return -1;
    return set_root_propagation(operation->root_propagation.slave != 0, err);
  }
  if (operation->kind == OP_OVERLAY_ROOT) return take_root(setup, mount_overlay_root(operation, -1, err));
  if (operation->kind == OP_BIND_ROOT) return take_root(setup, mount_bind_root(operation, err));
  if (root < 0) return fail(err, EINVAL, "operation %d needs the root to be set up first", (int)operation->kind);
  switch (operation->kind) {
    case OP_MOUNT:
      if (!strncmp(operation->mount.type, "cgroup", 6)) return mount_cgroup(setup, operation, err);
      return mount_filesystem(root, operation, err);
    case OP_BIND:
      return make_bind(setup, operation, err);
    case OP_IMAGE_MOUNT:
      return mount_image(root, operation, -1, err);
    case OP_DEVICE:
      return make_device(root, operation, err);
    case OP_SYMLINK:
      return make_symlink(root, operation, err);
    case OP_DIRECTORY:
      return make_folder(root, operation, err);
    case OP_FILE:
      return make_file(root, operation, err);
    case OP_MEMORY_FILE:
      return mount_memory_file(root, operation, err);
    case OP_CONSOLE:
      return bind_console(setup, err);
    case OP_MASK:
      return mask_path(setup->plan, root, setup->null_device, operation->path.path, err);
    case OP_READ_ONLY_PATH:
      return make_path_read_only(setup->plan, root, operation->path.path, err);
    case OP_PIVOT_ROOT:
      return pivot(setup, operation, err);
    default:
      return fail(err, EINVAL, "operation %d is not possible here", (int)operation->kind);
  }
}

static int execute(struct setup *setup, const struct operation *operation, struct error *err) {
  switch (operation->kind) {
    /* Done by the parent, or by other steps in this file. */
    case OP_CGROUP_DIRECTORY:
    case OP_CGROUP_WRITE:
    case OP_CGROUP_JOIN:
    case OP_DEVICE_PROGRAM:
    case OP_NAMESPACES:
    case OP_JOIN_NAMESPACE:
    case OP_STDIO:
    case OP_LOG:
    case OP_OOM_FILE:
    case OP_HOST_SYSCTL:
    case OP_RESOLVER:
    case OP_ID_MAPS:
    case OP_HOOK:
    case OP_OCI_STATE:
    case OP_TIME_NAMESPACE:
    /* The last steps, which run later in a fixed order. */
    case OP_NO_NEW_PRIVILEGES:
    case OP_CAPABILITIES:
    case OP_USER:
    case OP_SECCOMP:
    case OP_WORKDIR:
    case OP_ENVIRONMENT:
    case OP_INIT:
    case OP_UMASK:
    case OP_NO_KEYRING:
    case OP_APP_ARMOR:
    case OP_EXEC:
      return 0;
    case OP_INTERFACE:
      return need_interfaces(setup, err) < 0 ? -1 : configure_container_end(operation, err);
    case OP_LOOPBACK:
      return set_loopback_up(err);
    case OP_MOUNTED_PROPAGATION:
      return set_mounted_propagation(operation, err);
    case OP_HOSTNAME:
      return set_hostname(operation, err);
    case OP_SYSCTL:
      return write_sysctl(setup, operation, err);
    case OP_OOM_SCORE:
      return write_oom_score(setup, operation->oom_score.value, err);
    case OP_RLIMIT:
      return set_limit(operation, err);
    default:
      return build_root(setup, operation, err);
  }
}

/*
 * Asks the parent to execute the next privileged operations. First receives INTERFACES and JOINED if they are still
 * due, because the parent sends them before its reply.
 */
static int be_assisted(struct setup *setup, struct error *err) {
  int root = -1;
  if (need_cgroups(setup, err) < 0) return -1;
  if (channel_send(setup->inside->channel, CHANNEL_ASSIST, -1) < 0)
    return fail(err, errno, "send a request to the shim");
  if (channel_receive(setup->inside->channel, &root, err) != CHANNEL_ASSISTED)
    return fail(err, EPIPE, "the shim has exited");
  if (root >= 0) close_descriptor(&setup->root);
  if (root >= 0) setup->root = root;
  return 0;
}

static int execute_all(struct setup *setup, struct error *err) {
  const struct plan *plan = setup->plan;
  for (uint32_t i = 0; i < plan->count;) {
    uint32_t end = end_of_assisted(plan, i);
    if (end > i && be_assisted(setup, err) < 0) return -1;
    if (end == i && execute(setup, &plan->operations[i], err) < 0) return -1;
    i = end > i ? end : i + 1;
  }
  return 0;
}

static int enter_container(const struct plan *plan, int container, struct error *err) {
  const struct operation *namespaces = find_operation(plan, OP_NAMESPACES);
  if (!namespaces) return fail(err, EINVAL, "exec: no namespaces");
  int flags = (namespaces->namespaces.network ? CLONE_NEWNET : 0) | (namespaces->namespaces.ipc ? CLONE_NEWIPC : 0) |
              (namespaces->namespaces.mount ? CLONE_NEWNS : 0) | (namespaces->namespaces.uts ? CLONE_NEWUTS : 0) |
              (namespaces->namespaces.cgroup ? CLONE_NEWCGROUP : 0) | (has_user_namespace(plan) ? CLONE_NEWUSER : 0) |
              (find_operation(plan, OP_TIME_NAMESPACE) ? CLONE_NEWTIME : 0);
  return setns(container, flags) == 0 ? 0 : fail(err, errno, "enter the container");
}

/* Becomes root of the user namespace. Until then, the process has IDs that are not mapped in that namespace. */
static int become_mapped_root(struct setup *setup, struct error *err) {
  if (!has_user_namespace(setup->plan)) return 0;
  if (setup->inside->container < 0 && await_parent(setup, CHANNEL_MAPPED, err) < 0) return -1;
  if (setresgid(0, 0, 0) < 0 || setresuid(0, 0, 0) < 0) return fail(err, errno, "become root of the user namespace");
  return 0;
}

static int make_workdir(const struct plan *plan, struct error *err) {
  const struct operation *workdir = find_operation(plan, OP_WORKDIR);
  if (!workdir || !workdir->workdir.create) return 0;
  autoclose int root = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC);
  if (root < 0) return fail(err, errno, "open /");
  autoclose int fd = resolve_in_root(root, workdir->workdir.path);
  if (fd >= 0) return 0;
  fd = make_directory_in_root(root, workdir->workdir.path, 0755, 0, 0, err);
  return fd < 0 ? -1 : 0;
}

static int enter_workdir(const struct plan *plan, struct error *err) {
  const struct operation *workdir = find_operation(plan, OP_WORKDIR);
  const char *path = workdir ? workdir->workdir.path : "/";
  if (chdir(path) < 0) return fail(err, errno, "enter working directory %s", path);
  /*
   * Reject a working directory outside the root, as reached through a leaked descriptor (CVE-2024-21626). The kernel's
   * name for such a directory does not begin with '/'.
   */
  char name[PATH_MAX];
  if (syscall(SYS_getcwd, name, sizeof name) < 0 || name[0] != '/') {
    return fail(err, EXDEV, "working directory %s is not in the container", path);
  }
  return 0;
}

/*
 * Uses the container's own /dev/null if it really is the null device. A process in the container may have replaced it.
 */
static void prefer_own_null_device(struct setup *setup) {
  struct error ignored = {0};
  int own = open_null_device(O_RDWR, &ignored);
  if (own < 0) return;
  close_descriptor(&setup->null_device);
  setup->null_device = own;
}

static int take_stdio(struct setup *setup, struct error *err) {
  int *stdio = setup->inside->stdio;
  prefer_own_null_device(setup);
  for (int fd = 0; fd <= 2; fd++) {
    int source = setup->terminal >= 0 ? setup->terminal : stdio[fd];
    if (source < 0) source = setup->null_device;
    if (source < 0) return fail(err, EINVAL, "no stdio");
    if (dup2(source, fd) < 0) return fail(err, errno, "take descriptor %d", fd);
  }
  return give_stdio(setup->plan, err);
}

static int start_session(struct setup *setup, struct error *err) {
  setsid();
  bool terminal = setup->stdio && setup->stdio->stdio.tty;
  if (terminal && ioctl(0, TIOCSCTTY, 1) < 0) return fail(err, errno, "set the controlling terminal");
  if (!find_operation(setup->plan, OP_NO_KEYRING)) syscall(SYS_keyctl, KEYCTL_JOIN_SESSION_KEYRING, NULL, 0, 0, 0);
  return 0;
}

/* Without its shim, a container has no log and no exit record, so it is killed when the shim exits. */
static int die_with_parent(struct setup *setup, struct error *err) {
  if (setup->inside->detachment) return 0;
  struct pollfd channel = {.fd = setup->inside->channel};
  if (prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) < 0) return fail(err, errno, "set the parent-death signal");
  if (poll(&channel, 1, 0) > 0 && channel.revents & POLLHUP) return fail(err, EPIPE, "the shim has exited");
  return 0;
}

static int wait_for_start(const struct plan *plan, int channel, struct error *err) {
  if (!plan->held) return 0;
  int fd = -1;
  if (channel_send(channel, CHANNEL_HELD, -1) < 0) return fail(err, errno, "report to the shim");
  if (channel_receive(channel, &fd, err) != CHANNEL_START) return fail(err, EPIPE, "the shim has exited");
  return 0;
}

/* Reports a missing program as early as `create`. `start` checks again with the user's own privileges. */
static int check_program(const struct plan *plan, struct error *err) {
  char path[PATH_MAX];
  struct error ignored;
  enter_workdir(plan, &ignored);
  int found = find_program(plan, path, err);
  return found == 0 && chdir("/") < 0 ? fail(err, errno, "enter /") : found;
}

/*
 * Waits on `listener` for START, so that the parent can exit. The first client that connects starts the program, and
 * receives the error if it cannot run.
 */
static int wait_at_socket(struct setup *setup, int listener, struct error *err) {
  int fd = -1;
  if (check_program(setup->plan, err) < 0) return -1;
  if (channel_send(setup->inside->channel, CHANNEL_HELD, -1) < 0) return fail(err, errno, "report to the creator");
  close_descriptor(&setup->inside->channel);
  do setup->inside->channel = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
  while (setup->inside->channel < 0 && errno == EINTR);
  if (setup->inside->channel < 0) return fail(err, errno, "wait for the start");
  close(listener);
  if (channel_receive(setup->inside->channel, &fd, err) != CHANNEL_START)
    return fail(err, EPIPE, "the starting process has exited");
  return run_hooks(setup->plan, HOOK_START_CONTAINER, "created", setup->pid, err);
}

static void reset_signals(void) {
  for (int number = 1; number < NSIG; number++) signal(number, SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, NULL);
}

static int execute_program(struct setup *setup, struct error *err) {
  const struct plan *plan = setup->plan;
  char path[PATH_MAX];
  if (start_session(setup, err) < 0 || confine_program(plan, setup->procfs, err) < 0 || become_user(plan, err) < 0 ||
      die_with_parent(setup, err) < 0 || enter_workdir(plan, err) < 0 || find_program(plan, path, err) < 0) {
    return -1;
  }
  const struct operation *environment = find_operation(plan, OP_ENVIRONMENT);
  char *nothing[] = {NULL};
  char **variables = environment ? environment->environment.variables.items : nothing;
  char **argv = find_operation(plan, OP_EXEC)->exec.argv.items;
  const struct operation *mask = find_operation(plan, OP_UMASK);
  umask(mask ? (mode_t)mask->umask.mask : 022);
  unsigned kept = setup->inside->detachment ? setup->inside->detachment->kept_descriptors : 0;
  if (sys_close_range(3 + kept, ~0U, CLOSE_RANGE_CLOEXEC) < 0) return fail(err, errno, "close descriptors");
  if (drop_last_rights(plan, err) < 0) return -1;
  execve(path, argv, variables);
  int code = errno;
  fail(err, code, "exec: \"%s\"", argv[0]);
  err->exit_code = code == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN;
  return -1;
}

static int set_up(struct setup *setup, struct error *err) {
  /* The container must not trace or read this process while it is still privileged. The exec resets this flag. */
  if (prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) < 0) return fail(err, errno, "hide the process");
  reset_signals();
  umask(0);
  setup->null_device = open_null_device(O_RDONLY, err);
  if (setup->null_device < 0) return -1;
  int container = setup->inside->container;
  /*
   * An exec can enter the cgroup namespace before it has joined the container's cgroup, because that namespace's root
   * is already fixed.
   */
  if (container >= 0 && enter_container(setup->plan, container, err) < 0) return -1;
  if (become_mapped_root(setup, err) < 0) return -1;
  if (container < 0 && join_namespaces(setup->plan, err) < 0) return -1;
  if (execute_all(setup, err) < 0) return -1;
  if (find_operation(setup->plan, OP_APP_ARMOR) && open_procfs(setup, err) < 0) return -1;
  if (need_cgroups(setup, err) < 0 || make_workdir(setup->plan, err) < 0 || take_stdio(setup, err) < 0) return -1;
  const struct detachment *detachment = setup->inside->detachment;
  if (detachment && detachment->start_socket >= 0) return wait_at_socket(setup, detachment->start_socket, err);
  return wait_for_start(setup->plan, setup->inside->channel, err);
}

void run_inside(const struct plan *plan, struct inside *inside) {
  struct error error = {0};
  struct setup setup = {.plan = plan,
                        .inside = inside,
                        .stdio = find_operation(plan, OP_STDIO),
                        .root = -1,
                        .null_device = -1,
                        .procfs = -1,
                        .terminal = -1};
  if (set_up(&setup, &error) == 0) {
    bool with_init = find_operation(plan, OP_INIT) != NULL;
    if (!with_init || become_init(plan, setup.procfs, &error) == 0) execute_program(&setup, &error);
  }
  channel_send_error(inside->channel, &error);
  _exit(EXIT_NOT_FOUND);
}
