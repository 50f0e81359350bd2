/*
 * enxame-launcher --fence CGROUP NUMBER NUMBER_FILE DEADLINE_FILE...
 *
 * Kills every process in a container's cgroup while the earliest deadline has passed, also if the agent has died or
 * hangs. A deadline is in milliseconds of /proc/uptime, and a missing file sets none. Prints `ready` after the first check.
 * Exits when the cgroup or all deadlines are gone, or when NUMBER_FILE has the higher number of a successor.
 */
#ifndef ENXAME_FENCE_H
#define ENXAME_FENCE_H

int fence_cgroup(char **argv);

#endif
