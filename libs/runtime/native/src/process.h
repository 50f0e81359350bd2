/* The parent's side of starting a process from a plan: a new container, or an additional process in a container. */
#ifndef ENXAME_PROCESS_H
#define ENXAME_PROCESS_H

#include "plan.h"

#include <sys/types.h>

struct process {
  pid_t pid;
  int pidfd;
  /* Our ends; -1 when closed or absent. With a terminal, `in` and `out` are two descriptors of its master. */
  int in, out, err;
  bool tty;
  /* The channel to a process that is waiting for START. Otherwise -1. */
  int channel;
  /* The container's devpts, for the terminals of later processes; -1 when it has none. */
  int devpts;
  int64_t started_ms;
  /* Set when an external OCI runtime runs the container. */
  const struct external_runtime *external;
  /* NULL unless the shim serves DNS for the container. */
  struct resolver *resolver;
};

/* The container in which an additional process starts. Pass NULL to start a new container. */
struct container {
  int pidfd;
  int devpts;
  const struct external_runtime *external;
};

/* How to start a process that outlives its starter. */
struct detachment {
  /*
   * How many descriptors from 3 on the process inherits, in addition to stdio. With a terminal, `process.out` is its
   * master.
   */
  unsigned kept_descriptors;
  /*
   * A listening socket that the process takes over. It waits there for START, as on a channel. With -1 it starts at
   * once.
   */
  int start_socket;
};

/* If `detachment` is NULL, the caller supervises the process, and the process dies with the caller. */
int start_process(const struct plan *plan, const struct container *container, const struct detachment *detachment,
                  struct process *process, struct error *err);
/* Lets a held process run its program. */
int start_held(struct process *process, struct error *err);
/* Kills the process if it is running, reaps it, and closes its descriptors. */
void discard_process(struct process *process);
void close_process(struct process *process);

int64_t now_ms(void);

#endif
