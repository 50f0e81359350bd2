/* The receiving side of transfer.h. It does not trust the other node: it runs in a chroot, follows no link and opens no device. */
#define _GNU_SOURCE
#include "transfer.h"
#include "unpack.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

static struct record record;
static char name[NAME_MAX + 1], payload[payload_bytes_max + 1];
static int numbered_files, file = -1;
static unsigned depth;
/* True for a standby, whose round may be a replay: any entry may already be in the state of a later record. */
static bool may_repeat;
/* The name that the previous record gave to a numbered file, if it did. */
static char linked_name[NAME_MAX + 1];

static void require(bool condition) {
  if (!condition) fail_archive("the source node sent an invalid record");
}

static void check(long result) {
  if (result < 0) fail_system("cannot write \"%s\"", name);
}

static void read_exactly(void *to, size_t bytes) {
  if (fread(to, 1, bytes, stdin) != bytes) fail_archive("the copy was interrupted");
}

static void read_record(void) {
  read_exactly(&record, sizeof record);
  require(record.name_bytes <= NAME_MAX && record.payload_bytes <= payload_bytes_max);
  read_exactly(name, record.name_bytes);
  /* A data record keeps the previous record's file name, for error messages. */
  if (record.kind != record_data) name[record.name_bytes] = 0;
  read_exactly(payload, record.payload_bytes);
  payload[record.payload_bytes] = 0;
  require(!strchr(name, '/') && strcmp(name, "..") != 0);
}

struct received receive_record(void) {
  read_record();
  return (struct received){record, name, payload};
}

/* Zero if there is no such entry. */
static mode_t entry_type(void) {
  struct stat status;
  return lstat(name, &status) < 0 ? 0 : status.st_mode & S_IFMT;
}

static const char *numbered_path(void) {
  static char path[40];
  snprintf(path, sizeof path, "/numbered/%" PRIu64, record.number);
  return path;
}

static void remove_name(void) {
  mode_t type = entry_type();
  require(strcmp(name, ".") != 0);
  if (type || !may_repeat) check(type == S_IFDIR ? remove_folder(name) : unlink(name));
}

static bool is_only_name_of_file(void) {
  struct stat status;
  return lstat(name, &status) == 0 && S_ISREG(status.st_mode) && status.st_nlink == 1;
}

static void link_file(void) {
  struct stat numbered, named;
  if (mknod(numbered_path(), S_IFREG | 0600, 0) < 0 && errno != EEXIST) check(-1);
  check(lstat(numbered_path(), &numbered));
  if (may_repeat && lstat(name, &named) == 0) {
    if (named.st_ino == numbered.st_ino) return;
    remove_name();
  }
  check(link(numbered_path(), name));
}

static void adopt_file(void) {
  if (is_only_name_of_file() && link(name, numbered_path()) < 0 && errno != EEXIST) check(-1);
  link_file();
}

static void enter(void) {
  if (may_repeat && entry_type() != S_IFDIR) remove_name();
  if (!entry_type()) check(mkdir(name, 0700));
  require(entry_type() == S_IFDIR && strcmp(name, ".") != 0);
  check(chdir(name));
  depth++;
}

static void open_file(void) {
  if (may_repeat && strcmp(name, linked_name) != 0 && !is_only_name_of_file()) remove_name();
  mode_t type = entry_type();
  require(type == 0 || type == S_IFREG);
  if (file >= 0) check(close(file));
  /* Omit O_CREAT if the file exists, because fs.protected_regular would refuse that flag in a sticky directory. */
  check(file = open(name, O_WRONLY | O_NOFOLLOW | O_CLOEXEC | (type ? 0 : O_CREAT), 0600));
  check(ftruncate(file, (off_t)record.number));
}

static void write_data(void) {
  for (size_t done = 0; done < record.payload_bytes;) {
    ssize_t count = pwrite(file, payload + done, record.payload_bytes - done, (off_t)(record.number + done));
    check(count);
    done += (size_t)count;
  }
}

static void set_owner(void) {
  static char names[XATTR_LIST_MAX];
  check(lchown(name, (uid_t)(record.number >> 32), (gid_t)record.number));
  ssize_t length = llistxattr(name, names, sizeof names);
  if (errno != ENOTSUP) check(length);
  for (ssize_t at = 0; at < length; at += (ssize_t)strlen(names + at) + 1) /* SELinux lets nobody remove its label. */
    if (strcmp(names + at, "security.selinux") != 0 && lremovexattr(name, names + at) < 0 && errno != ENODATA)
      check(-1);
}

static void set_attribute(void) {
  size_t start = strlen(payload) + 1;
  require(start <= record.payload_bytes);
  if (lsetxattr(name, payload, payload + start, record.payload_bytes - start, 0) < 0)
    fail_system("cannot set the attribute \"%.255s\" of \"%s\"", payload, name);
}

static int64_t payload_number(size_t index) {
  int64_t value;
  require(record.payload_bytes >= (index + 1) * sizeof value);
  memcpy(&value, payload + index * sizeof value, sizeof value);
  return value;
}

static void set_mode(void) {
  struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, {payload_number(0), payload_number(1)}};
  if (entry_type() != S_IFLNK) check(chmod(name, (mode_t)record.number));
  check(utimensat(AT_FDCWD, name, times, AT_SYMLINK_NOFOLLOW));
}

static void end_pass(void) {
  if (may_repeat && !record.number) return;
  if (!may_repeat && record.number) remove_folder("/numbered");
  if (syncfs(numbered_files) < 0) fail_system("cannot write the copy to the disk");
  check(write(STDOUT_FILENO, "\n", 1));
}

static void apply(void) {
  switch (record.kind) {
    case record_enter:
      return enter();
    case record_leave:
      require(depth-- > 0);
      return check(chdir(".."));
    case record_remove:
      return remove_name();
    case record_link:
      return link_file();
    case record_adopt:
      return adopt_file();
    case record_forget:
      return check(unlink(numbered_path()) < 0 && !(may_repeat && errno == ENOENT) ? -1 : 0);
    case record_open:
      return open_file();
    case record_data:
      return write_data();
    case record_symlink:
      if (may_repeat) remove_name();
      return check(symlink(payload, name));
    case record_special:
      if (may_repeat) remove_name();
      return check(mknod(name, record.number & S_IFMT, (dev_t)payload_number(0)));
    case record_owner:
      return set_owner();
    case record_attribute:
      return set_attribute();
    case record_mode:
      return set_mode();
    case record_pass_end:
      return end_pass();
    default:
      require(false);
  }
}

int transfer_receive(const char *folder) {
  static char buffer[256 << 10];
  setvbuf(stdin, buffer, _IOFBF, sizeof buffer);
  if (chroot(folder) < 0 || chdir("/_data") < 0 || (mkdir("/numbered", 0700) < 0 && errno != EEXIST) ||
      (numbered_files = open("/numbered", O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
    fail_system("cannot prepare \"%s\"", folder);
  do {
    read_record();
    apply();
    strcpy(linked_name, record.kind == record_link ? name : "");
  } while (record.kind != record_pass_end || !record.number);
  return 0;
}

int transfer_apply(const char *folder) {
  may_repeat = true;
  transfer_receive(folder);
  /* Wait for the end of the input, because only then does the caller know whether the source completed the round. */
  require(getchar() == EOF);
  return 0;
}
