/* The container's root file system. It is built from layers or a directory, and later becomes `/`. */
#ifndef ENXAME_ROOT_H
#define ENXAME_ROOT_H

#include "plan.h"

/* Stops mounts of the new namespace from reaching the node. */
int set_root_propagation(bool slave, struct error *err);
/*
 * This and mount_bind_root return a descriptor of the mounted root. `ids` is a user namespace that maps the IDs on
 * disk, or -1. The ID-mapped mounts that this requires stay hidden below the mount point.
 */
int mount_overlay_root(const struct operation *operation, int ids, struct error *err);

/* Mounts the files of another image at a path in the root. `ids` is as above. */
int mount_image(int root, const struct operation *operation, int ids, struct error *err);
int mount_bind_root(const struct operation *operation, struct error *err);
/* `move` moves the mount instead, for a node whose own root does not support pivot_root. */
int pivot_into(int root, bool read_only, bool move, struct error *err);
/* Sets the propagation of a mount after pivot_root. Paths are the container's. */
int set_mounted_propagation(const struct operation *operation, struct error *err);

#endif
