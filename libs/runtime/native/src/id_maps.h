/* ID maps of user namespaces, which ID-mapped mounts also use. */
#ifndef ENXAME_ID_MAPS_H
#define ENXAME_ID_MAPS_H

#include "error.h"

#include <sys/types.h>

/* `lines` as in /proc/PID/uid_map: first id inside, first id outside, count. */
int write_id_map(pid_t pid, const char *file, const char *lines, struct error *err);
/* Creates a user namespace without processes, only for its ID maps. Returns its descriptor, or -1. */
int make_id_maps(const char *uids, const char *gids, struct error *err);

#endif
