#include "mapped_binds.h"

#include "cleanup.h"
#include "id_maps.h"
#include "mounts.h"

#include <errno.h>

bool is_mapped_bind(const struct operation *operation) {
  return operation->kind == OP_BIND && *operation->bind.uids;
}

int take_mapped_bind(const struct operation *operation, struct error *err) {
  autoclose int mount = clone_bind_source(operation, err);
  if (mount < 0) return -1;
  autoclose int ids = make_id_maps(operation->bind.uids, operation->bind.gids, err);
  if (ids < 0) return -1;
  if (show_with_ids(mount, ids, operation->bind.ids_recursive != 0) == 0) return keep_descriptor(&mount);
  return fail(err, errno, "bind %s with an ID mapping", operation->bind.source);
}

int take_mapped_binds(const struct plan *plan, struct mapped_binds *binds, struct error *err) {
  for (uint32_t i = 0; i < plan->count; i++) {
    if (!is_mapped_bind(&plan->operations[i])) continue;
    if (!binds->mounts) {
      binds->mounts = malloc(plan->count * sizeof *binds->mounts);
      if (!binds->mounts) return fail(err, ENOMEM, "take binds");
      for (binds->count = 0; binds->count < plan->count; binds->count++) binds->mounts[binds->count] = -1;
    }
    binds->mounts[i] = take_mapped_bind(&plan->operations[i], err);
    if (binds->mounts[i] < 0) return -1;
  }
  return 0;
}

void end_mapped_binds(struct mapped_binds *binds) {
  for (uint32_t i = 0; i < binds->count; i++) close_descriptor(&binds->mounts[i]);
  free(binds->mounts);
  *binds = (struct mapped_binds){0};
}
