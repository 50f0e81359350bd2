/*
 * Containers that an external OCI runtime creates, runs programs in and deletes. The shim still supervises them: it is
 * the subreaper that adopts their processes once the runtime's command has exited, and it holds their stdio as usual.
 */
#ifndef ENXAME_EXTERNAL_RUNTIME_H
#define ENXAME_EXTERNAL_RUNTIME_H

#include "process.h"

/* The arguments for calling the runtime about its container. They outlive the plan that they came from. */
struct external_runtime {
  char *program, *root, *bundle, *id, *console_path;
  /* Ids of the container's root on the node. */
  uid_t uid;
  gid_t gid;
};

/* Creates the container, and starts it unless the plan is held. */
int start_external(const struct plan *plan, struct process *process, struct error *err);
int start_external_held(struct process *process, struct error *err);
int exec_external(const struct plan *plan, const struct container *container, struct process *process,
                  struct error *err);
/* Called when the container's first process has exited. The runtime cleans up the rest. */
void delete_external(const struct external_runtime *external);

#endif
