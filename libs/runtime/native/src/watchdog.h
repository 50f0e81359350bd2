/*
 * enxame-launcher --watchdog PID SECONDS
 *
 * Kills its parent, the process PID, once nothing has arrived on stdin for that long. Exits when stdin ends.
 */
#ifndef ENXAME_WATCHDOG_H
#define ENXAME_WATCHDOG_H

#include <sys/types.h>

int watch_parent(pid_t parent, int limit_s);

#endif
