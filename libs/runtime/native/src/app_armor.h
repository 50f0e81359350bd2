/* The AppArmor profile of a container's processes. */
#ifndef ENXAME_APP_ARMOR_H
#define ENXAME_APP_ARMOR_H

#include "plan.h"

/* The kernel switches to the profile at the next exec, so the steps before the exec are not confined. */
int confine_program(const struct plan *plan, int procfs, struct error *err);
/*
 * For a process that does not exec: call open_own_profile first, and confine_self when the setup is done. If there is
 * no profile, the first returns -1 and the second does nothing.
 */
int open_own_profile(const struct plan *plan, int procfs);
int confine_self(const struct plan *plan, int own_profile);

#endif
