#define _GNU_SOURCE
#include "mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

void remove_entry(int folder, const char *name) {
  if (unlinkat(folder, name, 0) == 0 || errno == ENOENT) return;
  int inner = errno == EISDIR ? openat(folder, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW) : -1;
  if (inner >= 0) empty_folder(inner);
  if (inner < 0 || unlinkat(folder, name, AT_REMOVEDIR) < 0) fail_system("cannot remove the copy of \"%s\"", name);
  close(inner);
}

static void mirror_xattrs(const char *from, const char *to, const char *name) {
  char keys[XATTR_LIST_MAX], value[XATTR_SIZE_MAX];
  /* Even a new copy can have attributes: it inherits its directory's default ACL. */
  for (char *key = keys, *end = list_xattrs(to, keys, name); key < end; key += strlen(key) + 1)
    if (getxattr(from, key, NULL, 0) < 0 && removexattr(to, key) < 0)
      fail_system("cannot remove attribute %s from the copy of \"%s\"", key, name);
  for (char *key = keys, *end = list_xattrs(from, keys, name); key < end; key += strlen(key) + 1) {
    ssize_t length = getxattr(from, key, value, sizeof value);
    if (length < 0 && errno == ENODATA) continue;
    if (length > 0) claim_space(length);
    if (length < 0 || setxattr(to, key, value, length, 0) < 0)
      fail_system("cannot copy attribute %s of \"%s\"", key, name);
  }
}

void mirror_attributes(const struct original *from, int to) {
  struct fd_path copy = path_of(to);
  struct stat status;
  /* The owner comes first, because changing it clears set-user-ID bits and capabilities. */
  if (fstat(from->fd, &status) < 0 || fchownat(to, "", status.st_uid, status.st_gid, AT_EMPTY_PATH) < 0)
    fail_system("cannot copy the owner of \"%s\"", from->name);
  mirror_xattrs(path_of(from->fd).text, copy.text, from->name);
  if (!S_ISLNK(status.st_mode) && chmod(copy.text, status.st_mode & 07777) < 0)
    fail_system("cannot copy the mode of \"%s\"", from->name);
  if (utimensat(AT_FDCWD, copy.text, (struct timespec[]){status.st_atim, status.st_mtim}, 0) < 0)
    fail_system("cannot copy the times of \"%s\"", from->name);
}

/* Ensures that `name` is an inode of the right type, reusing the existing one if possible. */
static void provide_inode(const struct original *from, int folder, const char *name) {
  const struct stat *status = &from->status;
  mode_t type = status->st_mode & S_IFMT;
  char target[PATH_MAX], old_target[PATH_MAX];
  if (type == S_IFLNK) read_target(from->fd, "", target);
  struct stat copy;
  if (find_entry(folder, name, &copy)) {
    bool is_of_other_names = status->st_nlink <= 1 && copy.st_nlink > 1;
    if ((copy.st_mode & S_IFMT) == type && copy.st_rdev == status->st_rdev && !is_of_other_names) {
      if (type != S_IFLNK) return;
      read_target(folder, name, old_target);
      if (strcmp(target, old_target) == 0) return;
    }
    remove_entry(folder, name);
  }
  if ((type == S_IFLNK ? symlinkat(target, folder, name) : mknodat(folder, name, type | 0600, status->st_rdev)) < 0)
    fail_system("cannot copy \"%s\"", from->name);
}

static void mirror_inode(const struct original *from, int folder, const char *name, enum flush flush) {
  provide_inode(from, folder, name);
  bool is_file = S_ISREG(from->status.st_mode);
  int to = openat(folder, name, (is_file ? O_RDWR | O_NOATIME : O_PATH) | O_NOFOLLOW);
  if (to < 0) fail_system("cannot open the copy of \"%s\"", from->name);
  if (is_file) {
    int file = open_flushed(from, flush);
    if (!clone_data(file, to)) mirror_data(file, to, from->name);
    close(file);
  }
  mirror_attributes(from, to);
  close(to);
}

static void mirror_hard_link(const struct original *from, int folder, int links, enum flush flush) {
  char key[48];
  snprintf(key, sizeof key, "%jx-%jx", (uintmax_t)from->status.st_dev, (uintmax_t)from->status.st_ino);
  struct stat copy;
  /* Reuse the existing copy of a file that has just got its second name, instead of copying it again. */
  if (find_entry(folder, from->name, &copy) && S_ISREG(copy.st_mode) && copy.st_nlink == 1 &&
      linkat(folder, from->name, links, key, 0) < 0 && errno != EEXIST)
    fail_system("cannot copy the hard link \"%s\"", from->name);
  mirror_inode(from, links, key, flush);
  remove_entry(folder, from->name);
  if (linkat(links, key, folder, from->name, 0) < 0) fail_system("cannot copy the hard link \"%s\"", from->name);
}

void mirror_entry(const struct original *from, int folder, int links, enum flush flush) {
  static pthread_mutex_t links_lock = PTHREAD_MUTEX_INITIALIZER;
  claim_space(from->status.st_blksize);
  /* Skip sockets, which are useless without the process that listens on them. */
  if (S_ISSOCK(from->status.st_mode)) remove_entry(folder, from->name);
  else if (from->status.st_nlink <= 1) mirror_inode(from, folder, from->name, flush);
  else {
    pthread_mutex_lock(&links_lock);
    mirror_hard_link(from, folder, links, flush);
    pthread_mutex_unlock(&links_lock);
  }
}
