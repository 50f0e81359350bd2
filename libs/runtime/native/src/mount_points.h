/*
 * Where a mount may go. Masks, AppArmor's rules and the runtime itself find the kernel's files by their paths, so links
 * in an image or a volume must not change what those paths mean:
 *
 * 1. /proc, /sys, /dev and the mount points of the kernel's file systems are real directories.
 * 2. No link leads a mount into /proc or /sys, or onto /dev. Nothing is mounted on the root.
 *
 * The planner decides which targets may name a path in /proc outright (plan/mounts.ts).
 */
#ifndef ENXAME_MOUNT_POINTS_H
#define ENXAME_MOUNT_POINTS_H

#include "plan.h"

#include <stdbool.h>

/* Finds or creates a mount point: a directory or an empty file. Returns an O_PATH descriptor, or -1. */
int make_mount_point(int root, const char *path, bool directory, struct error *err);
/* The same for a new file system of this type. */
int make_filesystem_mount_point(int root, const char *path, const char *type, struct error *err);

/* For mounts that an external runtime makes: checks rule 1 before it runs, and rule 2 for each mount afterwards. */
int check_system_directories(int root, struct error *err);
int check_mounted(int root, const char *path, struct error *err);

/*
 * Opens a path to mask it or make it read-only. If the plan mounts proc or sysfs above it, it is resolved below the
 * descriptor of that mount, which must still be in place. Sets `*fd` to -1 if there is no such file.
 */
int open_protected_path(const struct plan *plan, int root, const char *path, int *fd, struct error *err);

#endif
