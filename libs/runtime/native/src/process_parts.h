/* Steps common to every way of starting a process: stdio and interfaces. */
#ifndef ENXAME_PROCESS_PARTS_H
#define ENXAME_PROCESS_PARTS_H

#include "process.h"

struct ends {
  int child[3];
  int parent[3];
};

void close_ends(struct ends *ends);
#define autoends __attribute__((cleanup(close_ends)))

int make_pipes(struct ends *ends, bool open_stdin, struct error *err);
int take_terminal(struct ends *ends, int master, struct error *err);
/* `process` takes over the parent's ends. */
void keep_ends(struct process *process, struct ends *ends);
int make_interfaces(const struct plan *plan, pid_t pid, struct error *err);
/* Sets the timeout for each message from a launching process. */
void limit_patience(int channel);
/*
 * The parent's part of starting a process, until the process is held or running. `container` is NULL for a container's
 * first process.
 */
int set_up_process(const struct plan *plan, const struct container *container, struct process *process,
                   struct ends *ends, struct error *err);

#endif
