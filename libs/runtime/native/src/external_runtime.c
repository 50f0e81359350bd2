#include "external_runtime.h"

#include "cgroup.h"
#include "cleanup.h"
#include "kernel.h"
#include "mount_points.h"
#include "mounts.h"
#include "netlink.h"
#include "paths.h"
#include "process_parts.h"
#include "resolver.h"
#include "root.h"
#include "terminal.h"
#include "user_namespace.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>

enum { ARGUMENTS_MAX = 24, LOG_BYTES_MAX = 8191, CONSOLE_MS_MAX = 10000 };

static char *copy_text(const char *text) {
  char *copy = strdup(text);
  if (!copy) abort();
  return copy;
}

static struct external_runtime *make_external(const struct plan *plan) {
  const struct operation *operation = find_operation(plan, OP_EXTERNAL_RUNTIME);
  struct external_runtime *external = calloc(1, sizeof *external);
  if (!external || asprintf(&external->console_path, "%s.tty", plan->socket_path) < 0) abort();
  external->program = copy_text(operation->external_runtime.program);
  external->root = copy_text(operation->external_runtime.root);
  external->bundle = copy_text(operation->external_runtime.bundle);
  external->id = copy_text(plan->id);
  root_of_plan(plan, &external->uid, &external->gid);
  return external;
}

/* Fails with the last message (`"msg":"..."`) in the runtime's JSON log. */
static int fail_with_log(const struct external_runtime *external, const char *command, struct error *err) {
  char path[PATH_MAX], text[LOG_BYTES_MAX + 1], words[300];
  snprintf(path, sizeof path, "%s/log.json", external->bundle);
  autoclose int fd = open(path, O_RDONLY | O_CLOEXEC);
  ssize_t length = fd < 0 ? 0 : read(fd, text, LOG_BYTES_MAX);
  text[length > 0 ? length : 0] = 0;
  const char *at = NULL;
  for (const char *next = strstr(text, "\"msg\""); next; next = strstr(next + 1, "\"msg\"")) at = next;
  at = at ? strchr(at + 5, '"') : NULL;
  size_t count = 0;
  for (at = at ? at + 1 : ""; *at && *at != '"' && count < sizeof words - 1; at++) {
    if (*at == '\\' && at[1]) at++;
    words[count++] = *at;
  }
  words[count] = 0;
  bool refused = strcasestr(words, "permission denied") != NULL;
  bool missing = strcasestr(words, "executable file") || strcasestr(words, "no such file or directory");
  /* Make sure that the message contains runc's wording, from which the docker CLI derives its exit code. */
  const char *usual = refused ? "permission denied" : missing ? "no such file or directory" : "";
  fail(err, 0, "%s %s: %s%s%s", external->program, command, count ? words : "it failed without an error message",
       strstr(words, usual) ? "" : ": ", strstr(words, usual) ? "" : usual);
  if (refused) err->exit_code = EXIT_CANNOT_RUN;
  else if (missing) err->exit_code = EXIT_NOT_FOUND;
  return -1;
}

/* Returns an empty pipe for stdin. The node's /dev/null will not do, because runc changes the owner of stdin. */
static int open_empty_input(void) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) < 0) return -1;
  close(ends[1]);
  return ends[0];
}

__attribute__((noreturn)) static void become_runtime(char **argv, const int stdio[3]) {
  autoclose int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
  autoclose int empty = open_empty_input();
  for (int number = 1; number < NSIG; number++) signal(number, SIG_DFL);
  for (int fd = 0; fd <= 2; fd++) {
    if (dup2(stdio && stdio[fd] >= 0 ? stdio[fd] : fd == 0 ? empty : nothing, fd) < 0) _exit(EXIT_NOT_FOUND);
  }
  if (sys_close_range(3, ~0U, CLOSE_RANGE_CLOEXEC) == 0) execv(argv[0], argv);
  _exit(EXIT_NOT_FOUND);
}

/* Runs the runtime with `--root R --log L --log-format json COMMAND ARGUMENTS...`, and waits for it to exit. */
static int call(const struct external_runtime *external, const int stdio[3], const char *const arguments[],
                struct error *err) {
  char log[PATH_MAX];
  const char *argv[ARGUMENTS_MAX] = {external->program, "--root", external->root, "--log", log, "--log-format", "json"};
  size_t count = 7;
  snprintf(log, sizeof log, "%s/log.json", external->bundle);
  unlink(log);
  for (size_t i = 0; arguments[i] && count < ARGUMENTS_MAX - 1; i++) argv[count++] = arguments[i];
  pid_t pid = fork();
  if (pid == 0) become_runtime((char **)(uintptr_t)argv, stdio);
  if (pid < 0) return fail(err, errno, "fork %s", external->program);
  int status = 0;
  while (waitpid(pid, &status, 0) < 0 && errno == EINTR) continue;
  return WIFEXITED(status) && WEXITSTATUS(status) == 0 ? 0 : fail_with_log(external, arguments[0], err);
}

static int listen_for_console(const struct external_runtime *external, struct error *err) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  if (strlen(external->console_path) >= sizeof address.sun_path) return fail(err, ENAMETOOLONG, "console socket");
  strcpy(address.sun_path, external->console_path);
  unlink(external->console_path);
  autoclose int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof address) < 0 || listen(fd, 1) < 0) {
    return fail(err, errno, "create the console socket");
  }
  return keep_descriptor(&fd);
}

static int receive_console(int listener, struct error *err) {
  struct pollfd ready = {.fd = listener, .events = POLLIN};
  if (poll(&ready, 1, CONSOLE_MS_MAX) <= 0) return fail(err, ETIMEDOUT, "receive the terminal");
  autoclose int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
  char name[PATH_MAX];
  union {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(sizeof(int))];
  } control;
  struct iovec data = {name, sizeof name};
  struct msghdr message = {
      .msg_iov = &data, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
  if (fd < 0 || recvmsg(fd, &message, MSG_CMSG_CLOEXEC) < 0) return fail(err, errno, "receive the terminal");
  struct cmsghdr *header = CMSG_FIRSTHDR(&message);
  int master = -1;
  if (!header || header->cmsg_type != SCM_RIGHTS) return fail(err, EPROTO, "receive the terminal");
  memcpy(&master, CMSG_DATA(header), sizeof master);
  return master;
}

static int read_pid(const struct external_runtime *external, const char *name, struct process *process,
                    struct error *err) {
  char path[PATH_MAX], text[32] = "";
  snprintf(path, sizeof path, "%s/%s", external->bundle, name);
  autoclose int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0 || read(fd, text, sizeof text - 1) <= 0) return fail(err, errno, "read %s", path);
  process->pid = atoi(text);
  process->pidfd = (int)syscall(SYS_pidfd_open, process->pid, 0);
  return process->pidfd >= 0 ? 0 : fail(err, errno, "open process %d", process->pid);
}

/* Runs `create` or `exec`, with pipes or a terminal, and finds the process by its pid file. */
static int make_process(const struct external_runtime *external, const struct operation *stdio, const char **arguments,
                        size_t count, const char *pid_name, struct process *process, struct ends *ends,
                        struct error *err) {
  char pid_file[PATH_MAX];
  bool tty = stdio->stdio.tty != 0;
  autoclose int listener = -1;
  snprintf(pid_file, sizeof pid_file, "%s/%s", external->bundle, pid_name);
  unlink(pid_file);
  arguments[count++] = "--pid-file";
  arguments[count++] = pid_file;
  if (tty) {
    listener = listen_for_console(external, err);
    if (listener < 0) return -1;
    arguments[count++] = "--console-socket";
    arguments[count++] = external->console_path;
  } else if (make_pipes(ends, stdio->stdio.open_stdin != 0, err) < 0 ||
             give_ends(ends, external->uid, external->gid, err) < 0) {
    return -1;
  }
  arguments[count++] = external->id;
  arguments[count] = NULL;
  int result = call(external, ends->child, arguments, err);
  if (tty) unlink(external->console_path);
  if (result < 0 || read_pid(external, pid_name, process, err) < 0) return -1;
  process->tty = tty;
  if (!tty) return 0;
  int master = receive_console(listener, err);
  if (master < 0 || take_terminal(ends, master, err) < 0) return -1;
  resize_terminal(master, stdio->stdio.rows, stdio->stdio.columns);
  return 0;
}

/* Mounts a directory or file of the node where the runtime can bind it. */
static int mount_place(int slash, const struct operation *operation, int ids, struct error *err) {
  int source = clone_bind_source(operation, err);
  if (source < 0) return -1;
  if (ids >= 0 && operation->bind.disk_ids) show_with_ids(source, ids, false);
  return mount_bind(slash, operation, source, err);
}

/* Mounts an in-memory file. While it does so, the file's tmpfs briefly covers the parent directory. */
static int mount_secret(int slash, const struct operation *operation, struct error *err) {
  char name[256];
  struct operation inner = *operation;
  autoclose int folder = make_parent_in_root(slash, operation->file.path, name, err);
  inner.file.path = name;
  return folder < 0 ? -1 : mount_memory_file(folder, &inner, err);
}

static int mount_layers(int slash, const struct operation *operation, int ids, struct error *err) {
  autoclose int place = make_target_in_root(slash, operation->overlay.mount_point, true, err);
  return place < 0 ? -1 : mount_overlay_root(operation, ids, err);
}

/*
 * Mounts the root in a namespace that only this shim and its children share, so the mount disappears with them. Also
 * unmounts /sys/fs/cgroup/unified there, because some runtimes refuse a machine with both v1 controllers and a v2
 * mount.
 */
static int mount_root(const struct plan *plan, struct error *err) {
  autoclose int ids = -1;
  autoclose int root = -1;
  if (open_disk_ids(plan, &ids, err) < 0) return -1;
  if (unshare(CLONE_NEWNS) < 0) return fail(err, errno, "create a mount namespace");
  if (set_root_propagation(true, err) < 0) return -1;
  umount2("/sys/fs/cgroup/unified", MNT_DETACH);
  autoclose int slash = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC);
  if (slash < 0) return fail(err, errno, "open /");
  for (uint32_t i = 0; i < plan->count; i++) {
    const struct operation *operation = &plan->operations[i];
    int result = 0;
    if (operation->kind == OP_MOUNT) result = mount_filesystem(slash, operation, err);
    if (operation->kind == OP_BIND) result = mount_place(slash, operation, ids, err);
    if (operation->kind == OP_OVERLAY_ROOT) result = root = mount_layers(slash, operation, ids, err);
    if (operation->kind == OP_MEMORY_FILE) result = mount_secret(slash, operation, err);
    if (operation->kind == OP_FILE) result = make_file(root, operation, err);
    if (result < 0) return -1;
  }
  return root >= 0 ? check_system_directories(root, err) : fail(err, EINVAL, "plan: no root");
}

/* Checks where the runtime has put the mounts, before the program starts. Runtimes differ in the links they refuse. */
static int check_mounts(const struct plan *plan, pid_t pid, struct error *err) {
  char path[40];
  snprintf(path, sizeof path, "/proc/%d/root", pid);
  autoclose int root = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
  if (root < 0) return fail(err, errno, "open %s", path);
  for (uint32_t i = 0; i < plan->count; i++) {
    const struct operation *operation = &plan->operations[i];
    if (operation->kind == OP_EXTERNAL_MOUNT && check_mounted(root, operation->path.path, err) < 0) return -1;
  }
  return 0;
}

/* Configures the container's ends of its veths, from a child process that enters its network namespace. */
static int configure_interfaces(const struct plan *plan, struct process *process, struct error *err) {
  if (!find_operation(plan, OP_INTERFACE)) return 0;
  if (make_interfaces(plan, process->pid, err) < 0) return -1;
  if (prepare_resolver(plan, process->pidfd, &process->resolver, err) < 0) return -1;
  int report[2];
  if (pipe2(report, O_CLOEXEC) < 0) return fail(err, errno, "create a pipe");
  autoclose int ours = report[0];
  pid_t pid = fork();
  if (pid == 0) {
    struct error error = {0};
    bool good = setns(process->pidfd, CLONE_NEWNET) == 0 || fail(&error, errno, "enter the network namespace") == 0;
    for (uint32_t i = 0; good && i < plan->count; i++) {
      if (plan->operations[i].kind == OP_INTERFACE) good = configure_container_end(&plan->operations[i], &error) == 0;
    }
    _exit(good || write(report[1], &error, sizeof error) < 0 ? 0 : 1);
  }
  close(report[1]);
  if (pid < 0) return fail(err, errno, "fork");
  struct error theirs;
  bool failed = read(ours, &theirs, sizeof theirs) == sizeof theirs;
  while (waitpid(pid, NULL, 0) < 0 && errno == EINTR) continue;
  if (failed) *err = theirs;
  return failed ? -1 : 0;
}

int start_external_held(struct process *process, struct error *err) {
  const char *arguments[] = {"start", process->external->id, NULL};
  close_descriptor(&process->channel);
  process->started_ms = now_ms();
  return call(process->external, NULL, arguments, err);
}

int start_external(const struct plan *plan, struct process *process, struct error *err) {
  const char *arguments[ARGUMENTS_MAX];
  const struct operation *stdio = find_operation(plan, OP_STDIO);
  autoends struct ends ends = {{-1, -1, -1}, {-1, -1, -1}};
  struct external_runtime *external = make_external(plan);
  size_t count = 0;
  *process =
      (struct process){.pidfd = -1, .in = -1, .out = -1, .err = -1, .channel = -1, .devpts = -1, .external = external};
  if (prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) < 0) return fail(err, errno, "become a subreaper");
  /* Delete any leftover container, which the runtime still has if an earlier shim was killed. */
  delete_external(external);
  if (prepare_cgroups(plan, err) < 0 || mount_root(plan, err) < 0) return -1;
  arguments[count++] = "create";
  arguments[count++] = "--bundle";
  arguments[count++] = external->bundle;
  bool ready = make_process(external, stdio, arguments, count, "pid", process, &ends, err) == 0 &&
               check_mounts(plan, process->pid, err) == 0 && configure_interfaces(plan, process, err) == 0;
  if (ready) {
    /* Use /dev/null as a dummy channel, because other code recognizes a held process by its open channel. */
    process->channel = open("/dev/null", O_RDONLY | O_CLOEXEC);
    ready = plan->held || start_external_held(process, err) == 0;
  }
  if (!ready) {
    delete_external(external);
    discard_process(process);
    return -1;
  }
  keep_ends(process, &ends);
  return 0;
}

int exec_external(const struct plan *plan, const struct container *container, struct process *process,
                  struct error *err) {
  const char *arguments[ARGUMENTS_MAX];
  const struct operation *file = find_operation(plan, OP_EXTERNAL_PROCESS), *stdio = find_operation(plan, OP_STDIO);
  autoends struct ends ends = {{-1, -1, -1}, {-1, -1, -1}};
  size_t count = 0;
  *process = (struct process){.pidfd = -1, .in = -1, .out = -1, .err = -1, .channel = -1, .devpts = -1};
  if (!file || !stdio) return fail(err, EINVAL, "exec: no process file");
  arguments[count++] = "exec";
  arguments[count++] = "--detach";
  arguments[count++] = "--process";
  arguments[count++] = file->path.path;
  int result = make_process(container->external, stdio, arguments, count, "exec-pid", process, &ends, err);
  unlink(file->path.path);
  if (result < 0) {
    discard_process(process);
    return -1;
  }
  process->started_ms = now_ms();
  keep_ends(process, &ends);
  return 0;
}

void delete_external(const struct external_runtime *external) {
  struct error ignored;
  struct stat status;
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/%s", external->root, external->id);
  if (stat(path, &status) < 0) return;
  const char *arguments[] = {"delete", "--force", external->id, NULL};
  call(external, NULL, arguments, &ignored);
}
