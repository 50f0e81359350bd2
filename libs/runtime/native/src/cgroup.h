/* Applies cgroup settings. The TypeScript side has already chosen the files and values. */
#ifndef ENXAME_CGROUP_H
#define ENXAME_CGROUP_H

#include "plan.h"

#include <sys/types.h>

/* Creates the directories, writes the limits and attaches device programs, in plan order. */
int prepare_cgroups(const struct plan *plan, struct error *err);
/*
 * open_unified_cgroup opens the v2 cgroup that clone3 puts the process into. Set `*fd` to -1 first: it is left
 * unchanged if the plan has no such cgroup.
 */
bool joins_unified_cgroup(const struct plan *plan);
int open_unified_cgroup(const struct plan *plan, int *fd, struct error *err);
/* Opens the v2 cgroup of the process `pidfd`, if that lies below the plan's cgroup. Otherwise returns -1. */
int open_nested_cgroup(const struct plan *plan, int pidfd);
/* Puts the process into its v1 cgroups. */
int join_cgroups(const struct plan *plan, pid_t pid, struct error *err);
/*
 * Makes joining v1 cgroups fast on this machine for as long as the returned descriptor is open. Returns -1 if that is
 * not possible or not needed.
 */
int mount_favordynmods(void);
/* Returns N from the `oom_kill N` line of the plan's oom-file, or 0 if there is none. */
uint64_t read_oom_kills(const char *path);

#endif
