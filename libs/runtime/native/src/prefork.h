/*
 * The preforked shim and first process of the next container. Creating the pid and network namespaces and forking two
 * processes takes a third of a start, so the launcher keeps one such pair ready while it is idle (with cgroup v2, only
 * the shim). Both processes hold an end of a socket, so that they exit with the launcher, however it dies.
 */
#ifndef ENXAME_PREFORK_H
#define ENXAME_PREFORK_H

#include "process_parts.h"

/* Larger plans (they include secrets and configs) do not use the preforked shim. */
enum { SHARED_PLAN_BYTES_MAX = 1 << 18 };

/* Memory shared by the launcher, the shim and the process, so that the plan is written once and never sent. */
struct shared_plan {
  uint32_t request;
  uint32_t length;
  uint8_t plan[SHARED_PLAN_BYTES_MAX];
};

/* Returns NULL if there is no memory. */
struct shared_plan *map_shared_plan(void);
void unmap_shared_plan(struct shared_plan *shared_plan);

/* A process that waits in its namespaces for the plan. `process.pidfd` is -1 if there is none. */
struct prefork {
  struct process process;
  struct ends ends;
};

void make_prefork(struct prefork *prefork, const struct shared_plan *shared_plan);
/* Whether the preforked process can be used for this plan. */
bool suits_plan(const struct prefork *prefork, const struct plan *plan);
/* Like start_process for a new container. Consumes the prefork, even on failure. */
int start_prefork(struct prefork *prefork, const struct plan *plan, struct process *process, struct error *err);
void discard_prefork(struct prefork *prefork);

#endif
