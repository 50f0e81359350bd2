/* State and control of a running container's cgroups. */
#ifndef ENXAME_OCI_CGROUP_FILES_H
#define ENXAME_OCI_CGROUP_FILES_H

#include "../plan.h"

#include <sys/types.h>

bool is_frozen(const struct plan *plan);
int set_frozen(const struct plan *plan, bool frozen, struct error *err);

struct pids {
  pid_t *items;
  size_t count;
};

/* Reads the pids in the container's cgroup, including nested cgroups. */
int read_pids(const struct plan *plan, struct pids *pids, struct error *err);
/* Signals all processes of the container. Returns whether there were any. */
bool signal_all(const struct plan *plan, int number);
/* Kills the remaining processes in the container's cgroups, and removes the cgroups. */
int remove_cgroups(const struct plan *plan, struct error *err);

#endif
