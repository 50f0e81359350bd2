#define _GNU_SOURCE
#include "mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

/* The frozen pass gets a high priority, because the service is paused until it ends. */
enum { frozen_niceness = -15 };

atomic_llong flush_ns;
bool is_frozen;

void begin_pass(int command) {
  static int live_niceness;
  if (!is_frozen) live_niceness = getpriority(PRIO_PROCESS, 0);
  is_frozen = command == 'f';
  setpriority(PRIO_PROCESS, 0, is_frozen ? frozen_niceness : live_niceness);
  flush_ns = 0;
}

struct fd_path path_of(int fd) {
  struct fd_path path;
  snprintf(path.text, sizeof path.text, "/proc/self/fd/%d", fd);
  return path;
}

struct exclusions all_exclusions;

bool is_excluded(struct exclusions exclusions, const char *name) {
  for (int index = 0; index < exclusions.count; index++)
    if (strcmp(exclusions.paths[index], name) == 0) return true;
  return false;
}

struct exclusions exclusions_below(struct exclusions outer, const char *name) {
  struct exclusions inner = {calloc(outer.count + 1, sizeof *inner.paths), 0};
  if (!inner.paths) fail_system("cannot read \"%s\"", name);
  size_t length = strlen(name);
  for (char **path = outer.paths; path < outer.paths + outer.count; path++)
    if (strncmp(*path, name, length) == 0 && (*path)[length] == '/') inner.paths[inner.count++] = *path + length + 1;
  return inner;
}

int open_folder(const char *path) {
  int fd = open(path, O_RDONLY | O_DIRECTORY);
  if (fd < 0) fail_system("cannot open \"%s\"", path);
  return fd;
}

int enter_folder(const struct original *from, dev_t device, int depth) {
  if (depth > depth_max) fail_archive("directories are nested more than %d levels deep", depth_max);
  if (from->status.st_dev != device) fail_archive("another file system is mounted at \"%s\"", from->name);
  int folder = openat(from->fd, ".", O_RDONLY | O_DIRECTORY | O_NOATIME);
  if (folder < 0) fail_system("cannot open \"%s\"", from->name);
  return folder;
}

const char *next_name(struct crew *crew, int folder, struct batch *batch) {
  for (;;) {
    if (batch->at == batch->length) {
      batch->at = 0;
      batch->length = getdents64(folder, batch->bytes, batch_bytes);
      /* ENOENT: the directory has been removed meanwhile. */
      if (batch->length < 0 && errno != ENOENT) fail_system("cannot list a directory");
      if (batch->length <= 0) return NULL;
      if (batch->length > batch_bytes * 3 / 4) crew_grow(crew);
    }
    struct dirent64 *entry = (struct dirent64 *)(batch->bytes + batch->at);
    batch->at += entry->d_reclen;
    if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) return entry->d_name;
  }
}

bool find_entry(int folder, const char *name, struct stat *status) {
  if (fstatat(folder, name, status, AT_SYMLINK_NOFOLLOW) == 0) return true;
  if (errno != ENOENT) fail_system("cannot read \"%s\"", name);
  return false;
}

int64_t disk_share(const struct stat *status) {
  return status->st_blocks * 512 / (S_ISDIR(status->st_mode) || status->st_nlink == 0 ? 1 : status->st_nlink);
}

void read_target(int folder, const char *name, char target[PATH_MAX]) {
  ssize_t length = readlinkat(folder, name, target, PATH_MAX - 1);
  if (length < 0) fail_system("cannot read a symbolic link");
  target[length] = 0;
}

char *list_xattrs(const char *path, char keys[XATTR_LIST_MAX], const char *name) {
  ssize_t length = listxattr(path, NULL, 0);
  if (length > 0) length = listxattr(path, keys, XATTR_LIST_MAX);
  if (length < 0 && errno != ENOTSUP) fail_system("cannot list the extended attributes of \"%s\"", name);
  return length < 0 ? keys : keys + length;
}

enum flush flush_for(int fd) {
  struct statfs disk;
  if (fstatfs(fd, &disk) < 0) fail_system("cannot read the type of a file system");
  /* With compression, the first write-back on btrfs only starts the work. */
  if (disk.f_type == BTRFS_SUPER_MAGIC) return flush_twice;
  /* Some file systems, such as tmpfs, do not update times for writes through mmap. */
  return disk.f_type == EXT4_SUPER_MAGIC || disk.f_type == XFS_SUPER_MAGIC ? flush_pages : flush_none;
}

/*
 * Waits for writes in progress, which set the file's times before their data is there. A write holds the inode's lock,
 * so take that lock: with SEEK_DATA on ext4 and btrfs, with a read on XFS. Past the end of the file, neither call
 * touches the disk.
 */
bool await_writes(int file) {
  const off_t beyond = 1LL << 62;
  char byte;
  return (lseek(file, beyond, SEEK_DATA) >= 0 || errno == ENXIO) && pread(file, &byte, 1, beyond) >= 0;
}

/* A file system that has turned read-only fails every flush, but its files can still be rescued. Keeps errno. */
static bool is_read_only(int file) {
  int cause = errno;
  bool refuses =
      cause == EROFS ||
      (futimens(file, (struct timespec[]){{.tv_nsec = UTIME_NOW}, {.tv_nsec = UTIME_OMIT}}) < 0 && errno == EROFS);
  errno = cause;
  return refuses;
}

/*
 * Writes back the whole file. `sync_file_range` and `fdatasync` would mark a write error as reported, so a database that
 * opens the file later for its own `fsync` would take lost writes for durable. FIEMAP leaves the error in place.
 */
static int write_back(int file) {
  struct fiemap request = {.fm_length = 1, .fm_flags = FIEMAP_FLAG_SYNC};
  if (ioctl(file, FS_IOC_FIEMAP, &request) == 0) return 0;
  return errno == EOPNOTSUPP || errno == ENOTTY ? fdatasync(file) : -1;
}

int open_flushed(const struct original *from, enum flush flush) {
  int file = open(path_of(from->fd).text, O_RDONLY | O_NOATIME);
  if (file < 0) fail_system("cannot open \"%s\"", from->name);
  if (flush == flush_none) return file;
  int64_t start = clock_ns(CLOCK_MONOTONIC);
  if (!await_writes(file)) fail_system("cannot read \"%s\"", from->name);
  /* Write back dirty pages, because a write through mmap updates the file's times only if its page was clean. */
  if ((write_back(file) < 0 || (flush == flush_twice && write_back(file) < 0)) && !is_read_only(file))
    fail_system("cannot write \"%s\" to the disk", from->name);
  flush_ns += clock_ns(CLOCK_MONOTONIC) - start;
  return file;
}
