/* The outline of a standby, which shows without reading any file whether something else has changed the copy. */
#define _GNU_SOURCE
#include "sha256.h"
#include "transfer.h"
#include "unpack.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

/* A sum does not depend on the order of the entries, which a file system's check can change. */
static uint64_t outline_of(int parent, const char *directory) {
  int fd = openat(parent, directory, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0 && errno == ENOENT) return 0;
  DIR *list = fd < 0 ? NULL : fdopendir(fd);
  if (!list) fail_system("cannot list \"%s\"", directory);
  uint64_t sum = 0;
  for (struct dirent *item; errno = 0, (item = readdir(list));) {
    const char *name = item->d_name;
    struct stat status;
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) continue;
    if (fstatat(fd, name, &status, AT_SYMLINK_NOFOLLOW) < 0) fail_system("cannot stat \"%s\"", name);
    uint64_t facts[6] = {status.st_mode, status.st_uid, status.st_gid};
    if (S_ISDIR(status.st_mode)) facts[3] = outline_of(fd, name);
    else {
      facts[3] = (uint64_t)status.st_size;
      facts[4] = (uint64_t)status.st_mtim.tv_sec;
      facts[5] = (uint64_t)status.st_mtim.tv_nsec;
    }
    struct sha256 hash;
    char digest[65];
    sha256_begin(&hash);
    sha256_add(&hash, facts, sizeof facts);
    sha256_add(&hash, name, strlen(name));
    sha256_end(&hash, digest);
    sum += strtoull(digest + 48, NULL, 16);
  }
  if (errno) fail_system("cannot list \"%s\"", directory);
  closedir(list);
  return sum;
}

int transfer_outline(const char *folder) {
  if (chdir(folder) < 0) fail_system("cannot enter \"%s\"", folder);
  printf("%016" PRIx64 " %016" PRIx64, outline_of(AT_FDCWD, "_data"), outline_of(AT_FDCWD, "numbered"));
  return 0;
}

static void unlock(int parent, const char *name) {
  struct stat status;
  if (fstatat(parent, name, &status, AT_SYMLINK_NOFOLLOW) < 0) fail_system("cannot stat \"%s\"", name);
  if (!S_ISDIR(status.st_mode) && !S_ISREG(status.st_mode)) return;
  int flags, fd = openat(parent, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0) fail_system("cannot open \"%s\"", name);
  if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && flags & (FS_IMMUTABLE_FL | FS_APPEND_FL)) {
    flags &= ~(FS_IMMUTABLE_FL | FS_APPEND_FL);
    if (ioctl(fd, FS_IOC_SETFLAGS, &flags) < 0) fail_system("cannot make \"%s\" writable", name);
  }
  if (!S_ISDIR(status.st_mode)) {
    close(fd);
    return;
  }
  DIR *list = fdopendir(fd);
  if (!list) fail_system("cannot list \"%s\"", name);
  for (struct dirent *item; (item = readdir(list));)
    if (strcmp(item->d_name, ".") != 0 && strcmp(item->d_name, "..") != 0) unlock(fd, item->d_name);
  closedir(list);
}

int transfer_unlock(const char *folder) {
  unlock(AT_FDCWD, folder);
  return 0;
}
