/*
 * Protocol between a new process and its parent (the shim, or enxame-runtime) until the exec, over a SOCK_SEQPACKET pair:
 *
 *   parent                                 process
 *     clone3 ------------------------------>
 *     MAPPED ------------------------------> (with a user namespace) becomes its root
 *     creates the veths
 *     INTERFACES --------------------------> addresses and routes
 *     joins it to cgroups
 *     JOINED ------------------------------> cgroup namespace
 *     <------------------------------ ASSIST  (with a user namespace) asks for its next privileged operations
 *     ASSISTED + fd -----------------------> the container's root, once there is one
 *     <---------------------- TERMINAL + fd   the master of its own terminal
 *     <------------------------ DEVPTS + fd   so that later terminals are opened without a path in the container
 *     <----------------------------- MOUNTED  (with hooks) all its mounts are there
 *     HOOKED + pid ------------------------> hooks of its own, pivot_root, limits
 *     <-------------------------------- HELD
 *     START -------------------------------->
 *                                            ids, capabilities, seccomp, exec
 *     <------------------------------- ERROR  or the end of the stream: the program runs
 */
#ifndef ENXAME_CHANNEL_H
#define ENXAME_CHANNEL_H

#include "error.h"

#include <sys/types.h>

/*
 * Joining a v1 cgroup may wait for a machine-wide RCU grace period (see mount_favordynmods), so the process sets up its
 * mounts meanwhile. It waits for JOINED before any step that exposes or depends on the cgroup, and always before the
 * exec.
 */
enum channel_message {
  CHANNEL_MAPPED = 1,
  CHANNEL_INTERFACES,
  CHANNEL_JOINED,
  CHANNEL_ASSIST,
  CHANNEL_ASSISTED,
  CHANNEL_MOUNTED,
  CHANNEL_HOOKED,
  CHANNEL_DEVPTS,
  CHANNEL_TERMINAL,
  CHANNEL_HELD,
  CHANNEL_START,
  CHANNEL_ERROR,
  CHANNEL_END,
};

/* Pass -1 as `fd` to send no descriptor. Returns 0, or -1 with errno. */
int channel_send(int channel, enum channel_message message, int fd);
int channel_send_error(int channel, const struct error *error);
/* Sends HOOKED, with the pid of the process as the node sees it. */
int channel_send_hooked(int channel, pid_t pid);
pid_t channel_await_hooked(int channel, struct error *error);
/*
 * Returns the message, CHANNEL_END at the end of the stream, or -1 with errno. Sets `fd` and `error` if the message
 * carries them.
 */
int channel_receive(int channel, int *fd, struct error *error);

#endif
