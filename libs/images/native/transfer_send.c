/* The sending side of transfer.h. A container changes the tree meanwhile, so any entry may vanish or become a link at any time. */
#define _GNU_SOURCE
#include "transfer.h"
#include "unpack.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

/* search.h has a `struct entry` too. */
#define entry search_entry
#include <search.h>
#undef entry

enum {
  /* Files that changed recently are compared page by page. All others take less memory, with one hash for each chunk. */
  page_bytes = 8 << 10,
  chunk_bytes = payload_bytes_max,
  recent_seconds = 24 * 3600,
  page_hashes_max = 4 << 20,
  /* File times are coarse: a second write soon after the first may leave them as they are. */
  settled_seconds = 3,
  depth_max = 900,
};

typedef unsigned __int128 block_hash;

/* The state of an inode as last sent to the receiver. */
struct sent {
  ino_t inode;
  dev_t device;
  /* The copy is current while the source has this ctime. Zero if the ctime is unreliable. */
  struct timespec ctime;
  off_t size;
  block_hash *hashes;
  uint32_t bytes_per_hash;
};

struct numbered_file {
  struct sent sent;
  uint64_t number;
  unsigned pass;
  struct numbered_file *next;
};

/* An entry that the receiver has. */
struct node {
  const char *name;
  /* Zero until the entry is sent. */
  mode_t type;
  unsigned pass;
  /* The number of the entry's numbered file. If zero, `sent` describes the entry. */
  uint64_t number;
  struct sent sent;
  /* The children, as a search tree and as a list. */
  void *by_name;
  struct node *first, *next;
};

static void *files_by_inode;
static struct numbered_file *files;
static uint64_t last_number, change_count, page_hash_count;
static unsigned pass;
static bool is_last_pass, has_reliable_ctime;
static uint64_t key[chunk_bytes / 8], chunk[chunk_bytes / 8];

static void *allocate(size_t bytes) {
  void *memory = calloc(1, bytes ? bytes : 1);
  if (!memory) fail_system("out of memory");
  return memory;
}

static void emit(enum record_kind kind, const char *name, uint64_t number, const void *payload, size_t bytes) {
  struct record record = {kind, (uint16_t)strlen(name), (uint32_t)bytes, number};
  fwrite(&record, sizeof record, 1, stdout);
  fputs(name, stdout);
  if (bytes) fwrite(payload, 1, bytes, stdout);
  if (ferror(stdout)) fail_system("cannot send");
  if (kind != record_enter && kind != record_leave) change_count++;
}

/*
 * NH, the keyed hash inside VMAC: with a random key, two different blocks collide with a probability of 2^-64. It is several
 * times faster than SHA-256, and the service is down while the last pass hashes. Zeros add nothing, so a hole has the hash 0.
 */
static block_hash hash_of(const uint64_t *words, size_t bytes) {
  block_hash sum = 0;
  for (size_t i = 0; i * 8 < bytes; i += 2)
    sum += (block_hash)(words[i] + key[i]) * (words[i + 1] + key[i + 1]) - (block_hash)key[i] * key[i + 1];
  return sum;
}

static size_t smaller(size_t a, size_t b) {
  return a < b ? a : b;
}

static void resize(struct sent *sent, const struct stat *status) {
  if (!sent->bytes_per_hash) {
    uint64_t pages = (uint64_t)status->st_size / page_bytes;
    bool is_fine = status->st_ctime > time(NULL) - recent_seconds && page_hash_count + pages < page_hashes_max;
    if (is_fine) page_hash_count += pages;
    sent->bytes_per_hash = is_fine ? page_bytes : chunk_bytes;
  }
  if (status->st_size == sent->size) return;
  size_t step = sent->bytes_per_hash;
  size_t before = ((size_t)sent->size + step - 1) / step, after = ((size_t)status->st_size + step - 1) / step;
  block_hash *hashes = allocate(after * sizeof *hashes);
  if (before) memcpy(hashes, sent->hashes, smaller(before, after) * sizeof *hashes);
  /* The hash of a truncated block is unknown. */
  if (status->st_size < sent->size && after) hashes[after - 1] = ~(block_hash)0;
  free(sent->hashes);
  sent->hashes = hashes;
  sent->size = status->st_size;
}

/* If the file has shrunk meanwhile, the missing bytes read as zeros. */
static void read_chunk(int fd, off_t offset, size_t bytes, const char *name) {
  size_t done = 0;
  while (done < bytes) {
    ssize_t count = pread(fd, (char *)chunk + done, bytes - done, offset + (off_t)done);
    if (count < 0) fail_system("cannot read \"%s\"", name);
    if (count == 0) break;
    done += (size_t)count;
  }
  memset((char *)chunk + done, 0, (bytes + 15) / 16 * 16 - done);
}

/*
 * Sends the changed pages of `chunk`, with adjacent pages in one record. Skips zeros where the receiver still has a
 * hole.
 */
static void send_chunk(struct sent *sent, off_t offset, size_t bytes) {
  const char *data = (const char *)chunk;
  size_t step = sent->bytes_per_hash, start = 0;
  block_hash before = 0, now = 0;
  for (size_t at = 0; at < bytes; at += page_bytes) {
    if (at % step == 0) {
      block_hash *known = &sent->hashes[((size_t)offset + at) / step];
      before = *known;
      now = *known = hash_of(chunk + at / 8, smaller(step, bytes - at));
    }
    size_t length = smaller(page_bytes, bytes - at);
    if (now != before && (before || data[at] || memcmp(data + at, data + at + 1, length - 1))) continue;
    if (at > start) emit(record_data, "", (uint64_t)offset + start, data + start, at - start);
    start = at + length;
  }
  if (bytes > start) emit(record_data, "", (uint64_t)offset + start, data + start, bytes - start);
}

static bool has_sent_data(const struct sent *sent, off_t offset, size_t bytes) {
  for (size_t at = 0; at < bytes; at += sent->bytes_per_hash)
    if (sent->hashes[((size_t)offset + at) / sent->bytes_per_hash]) return true;
  return false;
}

static void send_content(struct sent *sent, const char *handle, const char *name, const struct stat *status) {
  int fd = open(handle, O_RDONLY | O_CLOEXEC);
  if (fd < 0) fail_system("cannot open \"%s\"", name);
  /* A write through mmap changes the ctime only if the page was clean. */
  const unsigned write_all = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
  if (sent->ctime.tv_sec && !is_last_pass && sync_file_range(fd, 0, 0, write_all) < 0) sent->ctime.tv_sec = 0;
  resize(sent, status);
  emit(record_open, name, (uint64_t)sent->size, NULL, 0);
  for (off_t offset = 0, data = -1; offset < sent->size; offset += chunk_bytes) {
    size_t bytes = smaller(chunk_bytes, (size_t)(sent->size - offset));
    if (data < offset && (data = lseek(fd, offset, SEEK_DATA)) < 0) data = errno == ENXIO ? sent->size : offset;
    if (data >= offset + (off_t)bytes && !has_sent_data(sent, offset, bytes)) continue;
    read_chunk(fd, offset, bytes, name);
    send_chunk(sent, offset, bytes);
  }
  close(fd);
}

static void send_metadata(const char *handle, const char *name, const struct stat *status) {
  static char names[XATTR_LIST_MAX], attribute[XATTR_NAME_MAX + 1 + XATTR_SIZE_MAX];
  emit(record_owner, name, (uint64_t)status->st_uid << 32 | status->st_gid, NULL, 0);
  ssize_t length = listxattr(handle, names, sizeof names);
  if (length < 0 && errno != ENOTSUP) fail_system("cannot list the attributes of \"%s\"", name);
  for (ssize_t at = 0; at < length; at += (ssize_t)strlen(names + at) + 1) {
    char *value = stpcpy(attribute, names + at) + 1;
    ssize_t bytes = getxattr(handle, names + at, value, XATTR_SIZE_MAX);
    if (bytes < 0 && errno != ENODATA) fail_system("cannot read an attribute of \"%s\"", name);
    if (bytes >= 0) emit(record_attribute, name, 0, attribute, (size_t)(value + bytes - attribute));
  }
  int64_t mtime[2] = {status->st_mtim.tv_sec, status->st_mtim.tv_nsec};
  emit(record_mode, name, status->st_mode & 07777, mtime, sizeof mtime);
}

static bool has_ctime(const struct stat *status, struct timespec ctime) {
  return status->st_ctim.tv_sec == ctime.tv_sec && status->st_ctim.tv_nsec == ctime.tv_nsec;
}

static bool is_current(const struct sent *sent, const struct stat *status) {
  return sent->ctime.tv_sec && has_ctime(status, sent->ctime) && sent->inode == status->st_ino &&
         sent->device == status->st_dev && (!S_ISREG(status->st_mode) || sent->size == status->st_size);
}

/* Call before reading the inode. */
static void remember(struct sent *sent, const struct stat *status) {
  bool is_settled = has_reliable_ctime && status->st_ctime < time(NULL) - settled_seconds;
  sent->inode = status->st_ino;
  sent->device = status->st_dev;
  sent->ctime = is_settled ? status->st_ctim : (struct timespec){0};
}

static int compare_names(const void *a, const void *b) {
  return strcmp(((const struct node *)a)->name, ((const struct node *)b)->name);
}

static int compare_inodes(const void *left, const void *right) {
  const struct sent *a = left, *b = right;
  if (a->device != b->device) return a->device < b->device ? -1 : 1;
  return a->inode < b->inode ? -1 : a->inode > b->inode;
}

static void free_node(void *memory) {
  struct node *node = memory;
  tdestroy(node->by_name, free_node);
  free(node->sent.hashes);
  free(node);
}

static struct node *child_of(struct node *parent, const char *name) {
  struct node **found = tfind(&(struct node){.name = name}, &parent->by_name, compare_names);
  if (found) return *found;
  struct node *node = allocate(sizeof *node + strlen(name) + 1);
  node->name = strcpy((char *)(node + 1), name);
  node->next = parent->first;
  if (!tsearch(node, &parent->by_name, compare_names)) fail_system("out of memory");
  return parent->first = node;
}

static struct numbered_file *numbered_file_of(const struct stat *status) {
  if (!S_ISREG(status->st_mode) || (status->st_nlink < 2 && status->st_size < chunk_bytes)) return NULL;
  struct sent wanted = {.inode = status->st_ino, .device = status->st_dev};
  struct numbered_file **found = tfind(&wanted, &files_by_inode, compare_inodes);
  if (found) return *found;
  struct numbered_file *file = allocate(sizeof *file);
  *file = (struct numbered_file){.sent = wanted, .number = ++last_number, .next = files};
  if (!tsearch(file, &files_by_inode, compare_inodes)) fail_system("out of memory");
  return files = file;
}

static void replace(struct node *node, mode_t type, uint64_t number) {
  if (node->type) emit(record_remove, node->name, 0, NULL, 0);
  tdestroy(node->by_name, free_node);
  free(node->sent.hashes);
  *node = (struct node){.name = node->name, .type = type, .number = number, .next = node->next};
  if (number) emit(record_link, node->name, number, NULL, 0);
  /* Count this as a change, because even a new directory updates its parent's mtime. */
  change_count++;
}

static void send_special(int fd, const char *name, const struct stat *status) {
  static char target[PATH_MAX];
  uint64_t device = status->st_rdev;
  if (!S_ISLNK(status->st_mode)) return emit(record_special, name, status->st_mode & S_IFMT, &device, sizeof device);
  ssize_t bytes = readlinkat(fd, "", target, sizeof target);
  if (bytes < 0) fail_system("cannot read the link \"%s\"", name);
  emit(record_symlink, name, 0, target, (size_t)bytes);
}

static void send_entry(struct node *node, int fd, unsigned depth);

static void send_children(struct node *parent, const char *handle, unsigned depth) {
  if (depth > depth_max) fail_archive("directories are nested more than %d deep", depth_max);
  DIR *list = opendir(handle);
  if (!list) fail_system("cannot open \"%s\"", parent->name);
  for (struct dirent *item; errno = 0, (item = readdir(list));) {
    if (strcmp(item->d_name, ".") == 0 || strcmp(item->d_name, "..") == 0) continue;
    int fd = openat(dirfd(list), item->d_name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT && !is_last_pass) continue;
    if (fd < 0) fail_system("cannot open \"%s\"", item->d_name);
    send_entry(child_of(parent, item->d_name), fd, depth + 1);
    close(fd);
  }
  if (errno) fail_system("cannot list \"%s\"", parent->name);
  closedir(list);
  for (struct node **link = &parent->first, *node; (node = *link);) {
    if (node->pass == pass) {
      link = &node->next;
      continue;
    }
    if (node->type) emit(record_remove, node->name, 0, NULL, 0);
    *link = node->next;
    tdelete(node, &parent->by_name, compare_names);
    free_node(node);
  }
}

/*
 * `fd` is an O_PATH descriptor. The working directory is /proc/self/fd, so its number is a path to that exact inode.
 */
static void send_entry(struct node *node, int fd, unsigned depth) {
  struct stat status, after;
  char handle[16];
  snprintf(handle, sizeof handle, "%d", fd);
  if (fstat(fd, &status) < 0) fail_system("cannot stat \"%s\"", node->name);
  mode_t type = status.st_mode & S_IFMT;
  if (type == S_IFSOCK) return;
  struct numbered_file *file = numbered_file_of(&status);
  struct sent *sent = file ? &file->sent : &node->sent;
  uint64_t number = file ? file->number : 0;
  bool is_special = type != S_IFREG && type != S_IFDIR;
  if (node->type != type || node->number != number || (is_special && !is_current(sent, &status)))
    replace(node, type, number);
  bool is_changed = !is_current(sent, &status) && !(file && file->pass == pass);
  node->pass = pass;
  if (file) file->pass = pass;
  if (is_changed) remember(sent, &status);
  if (type == S_IFDIR) {
    uint64_t changes_before = change_count;
    if (depth) emit(record_enter, node->name, 0, NULL, 0);
    send_children(node, handle, depth);
    if (is_changed || change_count != changes_before) send_metadata(handle, ".", &status);
    if (depth) emit(record_leave, "", 0, NULL, 0);
  } else if (is_changed) {
    if (is_special) send_special(fd, node->name, &status);
    else send_content(sent, handle, node->name, &status);
    send_metadata(handle, node->name, &status);
  }
  if (is_last_pass && is_changed && (fstat(fd, &after) < 0 || !has_ctime(&after, status.st_ctim)))
    fail_archive("\"%s\" is still being written, although the volume's tasks have stopped", node->name);
}

static void forget_removed_files(void) {
  for (struct numbered_file **link = &files, *file; (file = *link);) {
    if (file->pass == pass) {
      link = &file->next;
      continue;
    }
    emit(record_forget, "", file->number, NULL, 0);
    *link = file->next;
    tdelete(file, &files_by_inode, compare_inodes);
    free(file->sent.hashes);
    free(file);
  }
}

int transfer_send(const char *directory) {
  static char buffer[256 << 10];
  static struct node top = {.name = "."};
  struct statfs system;
  int root = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
  if (root < 0 || fstatfs(root, &system) < 0) fail_system("cannot open \"%s\"", directory);
  if (chdir("/proc/self/fd") < 0) fail_system("cannot enter /proc/self/fd");
  /*
   * Other file systems may not update the ctime for writes through mmap, so on those every pass compares every file.
   */
  has_reliable_ctime =
      system.f_type == EXT4_SUPER_MAGIC || system.f_type == XFS_SUPER_MAGIC || system.f_type == BTRFS_SUPER_MAGIC;
  if (getrandom(key, sizeof key, 0) != sizeof key) fail_system("cannot get random bytes");
  setvbuf(stdout, buffer, _IOFBF, sizeof buffer);
  for (int request = 0; request != EOF; request = getchar()) {
    pass++;
    is_last_pass = request == 'l';
    send_entry(&top, root, 0);
    forget_removed_files();
    emit(record_pass_end, "", is_last_pass, NULL, 0);
    if (fflush(stdout)) fail_system("cannot send");
    if (is_last_pass) return 0;
  }
  fail_archive("the copy was interrupted");
}
