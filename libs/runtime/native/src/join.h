/* Joins existing namespaces, such as another container's, instead of creating new ones. */
#ifndef ENXAME_JOIN_H
#define ENXAME_JOIN_H

#include "plan.h"

#include <stdbool.h>

bool joins_namespace(const struct plan *plan, int flag);
/* Opens the namespace of this kind (one CLONE_NEW flag) that the plan joins. `*fd` is unchanged if it joins none. */
int open_joined_namespace(const struct plan *plan, int flag, int *fd, struct error *err);
/* Enters all namespaces that the plan joins except the pid and user namespaces, which the process is created in. */
int join_namespaces(const struct plan *plan, struct error *err);

#endif
