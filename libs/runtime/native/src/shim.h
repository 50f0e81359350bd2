/*
 * The shim is the parent of a container's processes. It outlives the launcher and the agent, and exits with the
 * container. It has one thread and one poll loop, which never blocks on a slow client: unread output stays in the
 * container's pipe.
 */
#ifndef ENXAME_SHIM_H
#define ENXAME_SHIM_H

#include "prefork.h"
#include "exit_record.h"
#include "log.h"
#include "process.h"

enum { CONNECTIONS_MAX = 128, JOBS_MAX = 128 };

/* A process and where its output goes: the container's own (job 0), or an exec. */
struct job {
  struct process process;
  /* The client of an exec. NULL if it has disconnected, and for job 0. */
  struct connection *connection;
  bool kill_on_disconnect;
  bool open_stdin;
  bool exited;
  struct exit_record record;
  /* Reading resumes at this time. It pauses because a terminal that no process has open reports a false EOF. */
  int64_t paused_until_ms;
};

struct connection {
  int fd;
  struct buffer in;
  struct buffer out;
  /* How many bytes of the STDIN frame at the start of `in` have been written. The rest is waiting for room. */
  size_t stdin_written;
  bool stdin_blocked;
  bool attached;
  bool attached_stdin;
  bool waiting;
  /* Shut down for writing once `out` is sent. The client then closes it. */
  bool closing;
  bool dead;
  struct job *job;
};

struct shim {
  struct job main;
  struct log log;
  char *socket_path;
  char *exit_path;
  /* For the record if the disk is full. It is beside the socket, which is under /run. */
  char *spare_exit_path;
  char *oom_path;
  uint64_t oom_kills_before;
  bool stdin_once;
  bool recorded;
  int64_t leave_at_ms;
  int listener;
  struct connection *connections[CONNECTIONS_MAX];
  struct job *jobs[JOBS_MAX];
};

/* Starts and supervises the container of a LAUNCH frame. Sends the reply frame to `result`. Never returns. */
void run_shim(struct reader *payload, uint32_t request, int result) __attribute__((noreturn));

/*
 * Like `run_shim`, but forked before there is a LAUNCH frame. Waits for a byte on `result`, which signals that the plan
 * is in `shared_plan`. Exits if the launcher closes its end first.
 */
void run_preforked_shim(struct shared_plan *shared_plan, int result) __attribute__((noreturn));

/* The shim's main loop. Returns when the container has exited and all clients have been notified. */
void keep_container(struct shim *shim);

#endif
