#include "prefork.h"

#include "cgroup.h"
#include "channel.h"
#include "cleanup.h"
#include "inside.h"
#include "kernel.h"

#include <errno.h>
#include <sched.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>

struct shared_plan *map_shared_plan(void) {
  void *memory = mmap(NULL, sizeof(struct shared_plan), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  return memory == MAP_FAILED ? NULL : memory;
}

void unmap_shared_plan(struct shared_plan *shared_plan) {
  if (shared_plan) munmap(shared_plan, sizeof *shared_plan);
}

/* Closes the preforked pipes that the plan does not need. With a terminal it needs none. */
static void fit_ends(struct ends *ends, const struct plan *plan) {
  const struct operation *stdio = find_operation(plan, OP_STDIO);
  for (int fd = 0; fd < 3; fd++) {
    if (!stdio->stdio.tty && (fd > 0 || stdio->stdio.open_stdin)) continue;
    close_descriptor(&ends->child[fd]);
    close_descriptor(&ends->parent[fd]);
  }
}

/*
 * The mount namespace is created now, not at the prefork, so that it includes mounts made since then and does not pin
 * those that were unmounted.
 */
static void become_inside(struct ends *ends, int channel, const struct shared_plan *shared_plan) {
  struct error error = {0};
  struct plan plan = {0};
  int fd = -1;
  if (channel_receive(channel, &fd, &error) != CHANNEL_START) _exit(EXIT_BEFORE_EXEC);
  struct reader payload = {shared_plan->plan, shared_plan->plan + shared_plan->length, false};
  if (decode_plan(&plan, &payload, &error) == 0) {
    if (unshare(CLONE_NEWNS) == 0) {
      fit_ends(ends, &plan);
      struct inside inside = {
          .channel = channel, .stdio = {ends->child[0], ends->child[1], ends->child[2]}, .container = -1};
      run_inside(&plan, &inside);
    }
    fail(&error, errno, "create a mount namespace");
  }
  channel_send_error(channel, &error);
  _exit(EXIT_BEFORE_EXEC);
}

static int clone_prefork(struct prefork *prefork, const struct shared_plan *shared_plan) {
  struct error ignored = {0};
  int channel[2];
  if (make_pipes(&prefork->ends, true, &ignored) < 0) return -1;
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel) < 0) return -1;
  prefork->process.channel = channel[0];
  autoclose int theirs = channel[1];
  limit_patience(channel[0]);
  struct clone_args arguments = {
      .flags = CLONE_PIDFD | CLONE_NEWPID | CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWUTS,
      .pidfd = (uint64_t)(uintptr_t)&prefork->process.pidfd,
      .exit_signal = SIGCHLD,
  };
  prefork->process.pid = sys_clone3(&arguments);
  if (prefork->process.pid == 0) {
    /* Close the parent's end of the channel, or this process would not notice when the parent exits. */
    close(channel[0]);
    become_inside(&prefork->ends, theirs, shared_plan);
  }
  return prefork->process.pid < 0 ? -1 : 0;
}

void make_prefork(struct prefork *prefork, const struct shared_plan *shared_plan) {
  *prefork = (struct prefork){{.pidfd = -1, .in = -1, .out = -1, .err = -1, .channel = -1, .devpts = -1},
                              {{-1, -1, -1}, {-1, -1, -1}}};
  /*
   * Do not prefork the first process with cgroup v2: it must be created directly in its cgroup, which does not exist
   * yet.
   */
  if (access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0) return;
  if (clone_prefork(prefork, shared_plan) < 0) discard_prefork(prefork);
}

bool suits_plan(const struct prefork *prefork, const struct plan *plan) {
  const struct operation *wanted = find_operation(plan, OP_NAMESPACES);
  if (prefork->process.pidfd < 0 || !wanted || !find_operation(plan, OP_STDIO)) return false;
  if (!wanted->namespaces.pid || !wanted->namespaces.network || !wanted->namespaces.ipc || !wanted->namespaces.uts)
    return false;
  /* With remapped IDs, all of a container's namespaces must be owned by its user namespace. */
  if (!wanted->namespaces.mount || find_operation(plan, OP_ID_MAPS)) return false;
  if (find_operation(plan, OP_TIME_NAMESPACE)) return false;
  return !find_operation(plan, OP_JOIN_NAMESPACE) && !find_operation(plan, OP_EXTERNAL_RUNTIME) &&
         !joins_unified_cgroup(plan);
}

int start_prefork(struct prefork *prefork, const struct plan *plan, struct process *process, struct error *err) {
  autoends struct ends ends = prefork->ends;
  *process = prefork->process;
  process->tty = find_operation(plan, OP_STDIO)->stdio.tty != 0;
  fit_ends(&ends, plan);
  int started = channel_send(process->channel, CHANNEL_START, -1);
  if (started < 0) fail(err, errno, "start the new process");
  /* The new process builds its root while the parent sets up its cgroups and interfaces. */
  if (started < 0 || prepare_cgroups(plan, err) < 0 || set_up_process(plan, NULL, process, &ends, err) < 0) {
    discard_process(process);
    return -1;
  }
  process->started_ms = now_ms();
  keep_ends(process, &ends);
  return 0;
}

void discard_prefork(struct prefork *prefork) {
  close_ends(&prefork->ends);
  discard_process(&prefork->process);
}
