/* Time namespaces, which offset a container's monotonic clocks from the node's. */
#ifndef ENXAME_CLOCKS_H
#define ENXAME_CLOCKS_H

#include "plan.h"

/*
 * Until return_to_clocks, the caller's new children get the clocks that the plan asks for. `own` receives the caller's
 * original time namespace, and is left unchanged if the plan asks for none.
 */
int set_clocks_of_children(const struct plan *plan, int *own, struct error *err);
/*
 * Switches back to the original time namespace. Exits if that fails, because the process must not continue in the wrong
 * one.
 */
void return_to_clocks(int own);

#endif
