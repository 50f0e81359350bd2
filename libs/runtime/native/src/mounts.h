/* Filesystems, binds, masks and device nodes inside a root that nobody else can see yet. */
#ifndef ENXAME_MOUNTS_H
#define ENXAME_MOUNTS_H

#include "plan.h"

#include <stdbool.h>

/* Creates a filesystem as a detached mount. Returns its descriptor, or -1. */
int make_filesystem(const char *type, const char *source, const struct strings *options, uint64_t attributes,
                    struct error *err);
/* Attaches a detached mount to the file or directory that `target` refers to. */
int attach_mount(int mount, int target, const char *path, struct error *err);
/* Opens /dev/null and checks that it is that device: a fake one would make "masked" files writable. */
int open_null_device(int flags, struct error *err);

int mount_filesystem(int root, const struct operation *operation, struct error *err);
/* Clones the source of a bind as a detached mount. Returns its descriptor, or -1. */
int clone_bind_source(const struct operation *operation, struct error *err);
/*
 * Makes the mount ID-mapped, so that owners on disk are mapped through `user_namespace`. Returns 0, or -1 with errno.
 */
int show_with_ids(int mount, int user_namespace, bool recursive);
/* `taken` is the bind's source if it has already been cloned, and otherwise -1. */
int mount_bind(int root, const struct operation *operation, int taken, struct error *err);
int mask_path(const struct plan *plan, int root, int null_device, const char *path, struct error *err);
int make_path_read_only(const struct plan *plan, int root, const char *path, struct error *err);
/* Binds an open file over `path`, which is created if it is missing. */
int bind_descriptor(int root, int source, const char *path, struct error *err);

int make_device(int root, const struct operation *operation, struct error *err);
int make_symlink(int root, const struct operation *operation, struct error *err);
int make_file(int root, const struct operation *operation, struct error *err);
/*
 * Mounts a read-only file from its own tmpfs. It is never written to a disk, and disappears with the container's
 * mounts.
 */
int mount_memory_file(int root, const struct operation *operation, struct error *err);

#endif
