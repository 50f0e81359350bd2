/*
 * Paths inside a container's root. The image, or another container that shares a volume, controls what is there, so a
 * path is never used as a string. The kernel resolves it below `root` (openat2 RESOLVE_IN_ROOT), and all work is done
 * on the descriptor.
 */
#ifndef ENXAME_PATHS_H
#define ENXAME_PATHS_H

#include "error.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* Returns an O_PATH descriptor, or -1 with errno. */
int resolve_in_root(int root, const char *path);
/*
 * Like resolve_in_root, but a link that leads out of `root` is an error (EXDEV) instead of being confined to `root`.
 */
int resolve_beneath(int root, const char *path);
/* Like resolve_in_root, but any link is an error (ELOOP). */
int resolve_without_links(int root, const char *path);
/* Opens the path with `flags`. Returns the descriptor, or -1 with errno. */
int open_in_root(int root, const char *path, uint64_t flags);

/* mkdir -p. New directories get `mode` and the owner. Returns an O_PATH descriptor of the last one, or -1. */
int make_directory_in_root(int root, const char *path, mode_t mode, uid_t uid, gid_t gid, struct error *err);
/*
 * Returns an O_PATH descriptor of the parent directory of `path`, creating it if needed. `name` receives the last
 * component.
 */
int make_parent_in_root(int root, const char *path, char name[256], struct error *err);
/* Finds or creates a directory or an empty file. Mounts in a container use make_mount_point, which also checks it. */
int make_target_in_root(int root, const char *path, bool directory, struct error *err);

/* mkdir -p on the node. */
int make_directory(const char *path, struct error *err);
/* Writes `value` to an existing file. Returns -1 with errno on failure. */
int write_small_file(int directory, const char *path, const char *value);

#endif
