/*
 * ID-mapped binds, whose files have different owners in the container than on disk. Creating their maps requires the
 * node's privileges and pid namespace, so the parent of the container's process prepares the binds.
 */
#ifndef ENXAME_MAPPED_BINDS_H
#define ENXAME_MAPPED_BINDS_H

#include "plan.h"

#include <stdbool.h>

struct mapped_binds {
  /* Indexed by operation, with -1 for operations that are not mapped binds. NULL if there are none. */
  int *mounts;
  uint32_t count;
};

bool is_mapped_bind(const struct operation *operation);
/* Returns the descriptor of the detached mount, or -1. */
int take_mapped_bind(const struct operation *operation, struct error *err);
int take_mapped_binds(const struct plan *plan, struct mapped_binds *binds, struct error *err);
void end_mapped_binds(struct mapped_binds *binds);
#define automappedbinds __attribute__((cleanup(end_mapped_binds)))

#endif
