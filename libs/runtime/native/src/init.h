/* The init process (PID 1) of containers that ask for one. */
#ifndef ENXAME_INIT_H
#define ENXAME_INIT_H

#include "plan.h"

/*
 * Forks. Returns 0 in the child, which goes on to run the program, and -1 if the fork fails. The parent never returns:
 * it forwards signals, reaps orphans, and exits with the program's status.
 */
int become_init(const struct plan *plan, int procfs, struct error *err);

#endif
