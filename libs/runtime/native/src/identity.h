/* The last steps inside the container before the exec: the program's path, IDs, capabilities and seccomp filter. */
#ifndef ENXAME_IDENTITY_H
#define ENXAME_IDENTITY_H

#include "plan.h"

/*
 * Makes the plan's user the owner of the pipes and terminals at descriptors 0 to 2, so that it can open /dev/stdout by
 * name.
 */
int give_stdio(const struct plan *plan, struct error *err);
/* Switches to the plan's user and capabilities. Afterwards the effective privileges are the program's. */
int become_user(const struct plan *plan, struct error *err);
/* Finds the program's path, using the program's own privileges. */
int find_program(const struct plan *plan, char path[4096], struct error *err);
/*
 * Loads the seccomp filter, then drops CAP_SYS_ADMIN unless the plan grants it. After this, only exec is sure to be
 * allowed.
 */
int drop_last_rights(const struct plan *plan, struct error *err);

#endif
