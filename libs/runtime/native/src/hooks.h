/* OCI hooks: user programs that run at certain steps of a container's lifecycle. */
#ifndef ENXAME_HOOKS_H
#define ENXAME_HOOKS_H

#include "plan.h"

#include <sys/types.h>

bool has_hooks(const struct plan *plan, enum hook_stage stage);
/*
 * Runs a stage's hooks in the caller's namespaces, and stops at the first failure. `status` and `pid` go into the
 * container state that the hooks get on stdin.
 */
int run_hooks(const struct plan *plan, enum hook_stage stage, const char *status, pid_t pid, struct error *err);
/* Runs all hooks, even after a failure. Returns -1 with the first error. */
int run_all_hooks(const struct plan *plan, enum hook_stage stage, const char *status, pid_t pid, struct error *err);

#endif
