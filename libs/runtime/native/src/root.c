#include "root.h"

#include "cleanup.h"
#include "kernel.h"
#include "mounts.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LAYERS_MAX = 200, WRITTEN_LAYERS = 2, OPTIONS_BYTES_MAX = 4095 };

int set_root_propagation(bool slave, struct error *err) {
  if (mount(NULL, "/", NULL, MS_REC | (slave ? MS_SLAVE : MS_PRIVATE), NULL) == 0) return 0;
  return fail(err, errno, "set the propagation of /");
}

struct overlay {
  char options[OPTIONS_BYTES_MAX + 1];
  size_t length;
  /* Kept open until the overlay is mounted. */
  int layers[LAYERS_MAX + WRITTEN_LAYERS];
  unsigned count;
};

static void end_overlay(struct overlay **overlay) {
  for (unsigned i = 0; *overlay && i < (*overlay)->count; i++) close((*overlay)->layers[i]);
  free(*overlay);
}

__attribute__((format(printf, 2, 3))) static bool add_option(struct overlay *overlay, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  size_t room = sizeof overlay->options - overlay->length;
  int length = vsnprintf(overlay->options + overlay->length, room, format, arguments);
  va_end(arguments);
  if (length < 0 || (size_t)length >= room) return false;
  overlay->length += (size_t)length;
  return true;
}

static int open_folder(const char *path, struct error *err) {
  int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
  return fd >= 0 ? fd : fail(err, errno, "open layer %s", path);
}

/*
 * overlayfs accepts only layers that are mounted in its own namespace, so the ID-mapped view is attached over the mount
 * point.
 */
static int open_with_ids(const char *path, int ids, int mount_point, struct error *err) {
  if (ids < 0) return open_folder(path, err);
  autoclose int layer = open_tree(AT_FDCWD, path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
  if (layer < 0) return fail(err, errno, "open layer %s", path);
  if (show_with_ids(layer, ids, false) < 0) {
    return fail(err, errno, "user namespaces need a file system with id-mapped mounts, such as ext4 or xfs, for %s",
                path);
  }
  return attach_mount(layer, mount_point, path, err) < 0 ? -1 : keep_descriptor(&layer);
}

static int add_layer(struct overlay *overlay, const char *option, int layer, struct error *err) {
  if (layer < 0) return -1;
  overlay->layers[overlay->count++] = layer;
  return add_option(overlay, "%s/proc/self/fd/%d", option, layer) ? 0 : fail(err, E2BIG, "overlay root: layers");
}

/* overlayfs needs the upper and work directories in one mount, so map the IDs of the directory that holds both. */
static int add_written(struct overlay *overlay, const struct operation *operation, int ids, int mount_point,
                       struct error *err) {
  const char *upper = operation->overlay.upper, *work = operation->overlay.work;
  if (ids < 0) {
    if (add_layer(overlay, ",upperdir=", open_folder(upper, err), err) < 0) return -1;
    return add_layer(overlay, ",workdir=", open_folder(work, err), err);
  }
  autofree char *parent = strdup(upper);
  char *end = parent ? strrchr(parent, '/') : NULL;
  const char *work_name = strrchr(work, '/');
  if (!end || !work_name || work_name - work != end - parent || strncmp(parent, work, (size_t)(end - parent)) != 0) {
    return fail(err, EINVAL, "overlay root: %s and %s are not in the same directory", upper, work);
  }
  *end = 0;
  autoclose int folder = open_with_ids(parent, ids, mount_point, err);
  if (folder < 0) return -1;
  int upper_layer = openat(folder, end + 1, O_PATH | O_DIRECTORY | O_CLOEXEC);
  if (upper_layer < 0 || add_layer(overlay, ",upperdir=", upper_layer, err) < 0)
    return fail(err, errno, "open layer %s", upper);
  int work_layer = openat(folder, work_name + 1, O_PATH | O_DIRECTORY | O_CLOEXEC);
  return work_layer < 0 ? fail(err, errno, "open layer %s", work) : add_layer(overlay, ",workdir=", work_layer, err);
}

/*
 * mount(2) takes one page of options, and ':' and ',' in a path would need escaping that kernels disagree about. So
 * layers are named by descriptor, which is short and has neither.
 */
int mount_overlay_root(const struct operation *operation, int ids, struct error *err) {
  const struct strings *lower = &operation->overlay.lower;
  if (lower->count == 0 || lower->count > LAYERS_MAX) {
    return fail(err, 0, "overlay root: %u layers, must be 1 to %d", lower->count, LAYERS_MAX);
  }
  autoclose int mount_point = open_folder(operation->overlay.mount_point, err);
  if (mount_point < 0) return -1;
  __attribute__((cleanup(end_overlay))) struct overlay *overlay = calloc(1, sizeof *overlay);
  if (!overlay) return fail(err, ENOMEM, "overlay root");
  for (uint32_t i = 0; i < lower->count; i++) {
    int layer = open_with_ids(lower->items[i], ids, mount_point, err);
    if (add_layer(overlay, i ? ":" : "lowerdir=", layer, err) < 0) return -1;
  }
  if (add_written(overlay, operation, ids, mount_point, err) < 0) return -1;
  for (uint32_t i = 0; i < operation->overlay.options.count; i++) {
    if (!add_option(overlay, ",%s", operation->overlay.options.items[i]))
      return fail(err, E2BIG, "overlay root: options");
  }
  char target[40];
  snprintf(target, sizeof target, "/proc/self/fd/%d", mount_point);
  if (mount("overlay", target, "overlay", 0, overlay->options) < 0) {
    return fail(err, errno, "mount overlay on %s", operation->overlay.mount_point);
  }
  return open_folder(operation->overlay.mount_point, err);
}

int mount_image(int root, const struct operation *operation, int ids, struct error *err) {
  autoclose int files = mount_overlay_root(operation, ids, err);
  if (files < 0) return -1;
  struct operation place = {.kind = OP_BIND};
  place.bind.source = operation->image_mount.mount_point;
  place.bind.subpath = operation->image_mount.subpath;
  place.bind.target = operation->image_mount.target;
  place.bind.attributes = operation->image_mount.attributes;
  place.bind.mount_namespace = place.bind.uids = place.bind.gids = "";
  return mount_bind(root, &place, -1, err);
}

int mount_bind_root(const struct operation *operation, struct error *err) {
  autoclose int mount_point = open_folder(operation->bind_root.mount_point, err);
  if (mount_point < 0) return -1;
  autoclose int tree =
      open_tree(AT_FDCWD, operation->bind_root.source, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE);
  if (tree < 0) return fail(err, errno, "bind root %s", operation->bind_root.source);
  if (attach_mount(tree, mount_point, operation->bind_root.mount_point, err) < 0) return -1;
  return open_folder(operation->bind_root.mount_point, err);
}

static int move_over_root(struct error *err) {
  if (mount(".", "/", NULL, MS_MOVE, NULL) < 0) return fail(err, errno, "move the root over /");
  if (chroot(".") < 0 || chdir("/") < 0) return fail(err, errno, "enter /");
  return 0;
}

int set_mounted_propagation(const struct operation *operation, struct error *err) {
  const char *path = operation->mounted_propagation.path;
  if (mount(NULL, path, NULL, (unsigned long)operation->mounted_propagation.flag, NULL) == 0) return 0;
  return fail(err, errno, "set the propagation of %s in the container", path);
}

/*
 * pivot_root(".", ".") stacks both roots on one mount point, and the old one is then unmounted. No temporary directory
 * is needed.
 */
int pivot_into(int root, bool read_only, bool move, struct error *err) {
  if (read_only) {
    struct mount_attr change = {.attr_set = MOUNT_ATTR_RDONLY};
    if (mount_setattr(root, "", AT_EMPTY_PATH, &change, sizeof change) < 0) {
      return fail(err, errno, "make the root read-only");
    }
  }
  if (fchdir(root) < 0) return fail(err, errno, "enter the root");
  if (move) return move_over_root(err);
  if (sys_pivot_root(".", ".") < 0) return fail(err, errno, "pivot_root");
  if (umount2(".", MNT_DETACH) < 0) return fail(err, errno, "unmount the node's root");
  if (chdir("/") < 0) return fail(err, errno, "enter /");
  return 0;
}
