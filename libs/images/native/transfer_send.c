/* The sending side of transfer.h. A container changes the tree meanwhile, so any entry may vanish or become a link at any time. */
#define _GNU_SOURCE
#include "mirror.h"
#include "transfer.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

enum {
  /* Files that changed recently are compared page by page. All others take less memory, with one hash for each chunk. */
  page_bytes = 8 << 10,
  chunk_bytes = payload_bytes_max,
  recent_seconds = 24 * 3600,
  page_hashes_max = 4 << 20,
  /* A ctime is trusted only at this age. File times are coarse, so a second write soon after may not change them. */
  settled_seconds = 3,
  nesting_max = 900,
  /*
   * A standby hashes files from this size on by chunk. They are usually sparse, and page hashes would take much space.
   */
  paged_gibibytes_max = 64,
  answer_fd = 3,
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
  struct hashed by_inode;
  struct sent sent;
  uint64_t number;
  unsigned pass;
  struct numbered_file *next;
};

/* An entry that the receiver has. */
struct node {
  struct hashed by_name;
  struct node *parent;
  const char *name;
  /* Zero until the entry is sent. */
  mode_t type;
  unsigned pass;
  /* The number of the entry's numbered file. If zero, `sent` describes the entry. */
  uint64_t number;
  struct sent sent;
  /* The list of children. */
  struct node *first, *next;
};

static struct table files_by_inode, nodes_by_name;
static struct node top = {.name = "."};
static struct numbered_file *files;
static uint64_t last_number, change_count, page_hash_count, emitted_bytes;
static unsigned pass;
/* For a standby, the last pass of a round. */
static bool is_last_pass;
static bool is_standby;
/* The clock has been set before this pass, so the ctimes from earlier passes prove nothing. */
static bool distrusts_ctimes;
static enum flush flush;
static FILE *output;
static uint64_t key[chunk_bytes / 8], chunk[chunk_bytes / 8];

static void start_spooling(int folder) {
  int file = why_no_space(space_check_bytes) ? -1 : openat(folder, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (file >= 0 && !(output = fdopen(file, "w+"))) fail_system("cannot send");
}

static void send_spooled(void) {
  static char buffer[128 << 10];
  /* `rewind` would hide a failed write. */
  if (fflush(output)) fail_system("cannot send");
  rewind(output);
  for (size_t bytes; (bytes = fread(buffer, 1, sizeof buffer, output));) fwrite(buffer, 1, bytes, stdout);
  if (ferror(output) || fclose(output) || fflush(stdout) || ferror(stdout)) fail_system("cannot send");
  output = stdout;
}

static void emit(enum record_kind kind, const char *name, uint64_t number, const void *payload, size_t bytes) {
  struct record record = {kind, (uint16_t)strlen(name), (uint32_t)bytes, number};
  size_t total = sizeof record + record.name_bytes + bytes;
  if (output != stdout && why_no_space((int64_t)total)) send_spooled();
  fwrite(&record, sizeof record, 1, output);
  fputs(name, output);
  if (bytes) fwrite(payload, 1, bytes, output);
  if (ferror(output)) fail_system("cannot send");
  emitted_bytes += total;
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

static size_t hash_count(const struct sent *sent) {
  return sent->size ? ((size_t)sent->size - 1) / sent->bytes_per_hash + 1 : 0;
}

static void free_hashes(struct sent *sent) {
  return_memory(sent->hashes, hash_count(sent) * sizeof *sent->hashes);
}

/* Depends only on the size, because `describe` and `follow` must choose the same value. */
static uint32_t standby_bytes_per_hash(off_t size) {
  return size >> 30 < paged_gibibytes_max ? page_bytes : chunk_bytes;
}

static void resize(struct sent *sent, const struct stat *status) {
  if (!sent->bytes_per_hash && is_standby) sent->bytes_per_hash = standby_bytes_per_hash(status->st_size);
  if (!sent->bytes_per_hash) {
    uint64_t pages = (uint64_t)status->st_size / page_bytes;
    bool is_fine = status->st_ctime > time(NULL) - recent_seconds && page_hash_count + pages < page_hashes_max;
    if (is_fine) page_hash_count += pages;
    sent->bytes_per_hash = is_fine ? page_bytes : chunk_bytes;
  }
  if (status->st_size == sent->size) return;
  size_t step = sent->bytes_per_hash;
  size_t before = hash_count(sent), after = ((size_t)status->st_size + step - 1) / step;
  block_hash *hashes = after ? take_memory(after * sizeof *hashes) : NULL;
  if (before && after) memcpy(hashes, sent->hashes, smaller(before, after) * sizeof *hashes);
  /* The hash of a truncated block is unknown. */
  if (status->st_size < sent->size && after) hashes[after - 1] = ~(block_hash)0;
  free_hashes(sent);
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
      now = hash_of(chunk + at / 8, smaller(step, bytes - at));
      /* Store the hash only if it changed. A standby's hashes are in a mapped file, and any write dirties a page. */
      if (now != before) *known = now;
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

static void send_content(struct sent *sent, int path_fd, const char *name, const struct stat *status) {
  int fd = open_flushed(&(struct original){path_fd, name, *status}, sent->ctime.tv_sec ? flush : flush_none);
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
  return !distrusts_ctimes && sent->ctime.tv_sec && has_ctime(status, sent->ctime) && sent->inode == status->st_ino &&
         sent->device == status->st_dev && (!S_ISREG(status->st_mode) || sent->size == status->st_size);
}

/* Records the inode's identity, and its ctime if that is reliable. Call it before reading the inode. */
static void remember(struct sent *sent, const struct stat *status) {
  /* The last pass flushes nothing, so a later write through mmap might leave the ctime as it is. */
  bool is_settled = flush != flush_none && !is_last_pass && status->st_ctime < time(NULL) - settled_seconds;
  sent->inode = status->st_ino;
  sent->device = status->st_dev;
  sent->ctime = is_settled ? status->st_ctim : (struct timespec){0};
}

/* Mixes a value into a table hash. The secret key keeps a container from choosing names that all collide. */
static uint64_t mix(uint64_t hash, uint64_t value) {
  block_hash product = (block_hash)(hash ^ value ^ key[0]) * (key[1] | 1);
  return (uint64_t)(product >> 64) ^ (uint64_t)product;
}

static void free_node(struct node *node);

static void empty_node(struct node *node) {
  for (struct node *next; node->first; node->first = next) {
    next = node->first->next;
    free_node(node->first);
  }
  free_hashes(&node->sent);
  node->sent = (struct sent){0};
}

static void free_node(struct node *node) {
  empty_node(node);
  table_remove(&nodes_by_name, &node->by_name);
  return_memory(node, sizeof *node + strlen(node->name) + 1);
}

static struct node *child_of(struct node *parent, const char *name) {
  uint64_t hash = mix(0, (uintptr_t)parent);
  for (const char *at = name; *at; at++) hash = mix(hash, (unsigned char)*at);
  for (struct hashed *each = table_first(&nodes_by_name, hash); each; each = each->next) {
    struct node *node = (struct node *)each;
    if (node->parent == parent && strcmp(node->name, name) == 0) return node;
  }
  struct node *node = take_memory(sizeof *node + strlen(name) + 1);
  *node = (struct node){
      .by_name.hash = hash, .parent = parent, .name = strcpy((char *)(node + 1), name), .next = parent->first};
  table_add(&nodes_by_name, &node->by_name);
  return parent->first = node;
}

static struct numbered_file *numbered_file_of(const struct stat *status) {
  if (!S_ISREG(status->st_mode) || (status->st_nlink < 2 && status->st_size < chunk_bytes)) return NULL;
  uint64_t hash = mix(mix(0, status->st_dev), status->st_ino);
  for (struct hashed *each = table_first(&files_by_inode, hash); each; each = each->next) {
    struct numbered_file *file = (struct numbered_file *)each;
    if (file->sent.inode == status->st_ino && file->sent.device == status->st_dev) return file;
  }
  struct numbered_file *file = take_memory(sizeof *file);
  *file = (struct numbered_file){.by_inode.hash = hash, .number = ++last_number, .next = files};
  file->sent = (struct sent){.inode = status->st_ino, .device = status->st_dev};
  table_add(&files_by_inode, &file->by_inode);
  return files = file;
}

static void replace(struct node *node, mode_t type, uint64_t number) {
  if (node->type) emit(record_remove, node->name, 0, NULL, 0);
  empty_node(node);
  node->type = type;
  node->number = number;
  if (number) emit(record_link, node->name, number, NULL, 0);
  /* Count this as a change, because even a new directory updates its parent's mtime. */
  change_count++;
}

/* Turns a file that is known only from the standby's description into a numbered file, keeping its hashes. */
static void adopt(struct node *node, struct numbered_file *file) {
  file->sent = node->sent;
  node->sent = (struct sent){0};
  node->number = file->number;
  emit(record_adopt, node->name, file->number, NULL, 0);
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

static void remove_unseen(struct node *parent) {
  for (struct node **link = &parent->first, *node; (node = *link);) {
    if (node->pass == pass) {
      link = &node->next;
      continue;
    }
    if (node->type) emit(record_remove, node->name, 0, NULL, 0);
    *link = node->next;
    free_node(node);
  }
}

static void send_children(struct node *parent, const char *handle, unsigned depth) {
  if (depth > nesting_max) fail_archive("directories are nested more than %d deep", nesting_max);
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
  remove_unseen(parent);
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
  if (file && !file->pass && node->type == S_IFREG && !node->pass) adopt(node, file);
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
    /* Link the name again, because when a standby replays the round, the name may belong to another file by then. */
    if (file && is_standby) emit(record_link, node->name, number, NULL, 0);
    if (is_special) send_special(fd, node->name, &status);
    else send_content(sent, fd, node->name, &status);
    send_metadata(handle, node->name, &status);
  }
  if (is_last_pass && is_changed && (fstat(fd, &after) < 0 || !has_ctime(&after, status.st_ctim)))
    fail_archive("\"%s\" is still being written, although the volume's %s", node->name,
                 is_standby ? "containers are paused" : "tasks have stopped");
}

static void forget_removed_files(void) {
  for (struct numbered_file **link = &files, *file; (file = *link);) {
    if (file->pass == pass) {
      link = &file->next;
      continue;
    }
    emit(record_forget, "", file->number, NULL, 0);
    *link = file->next;
    table_remove(&files_by_inode, &file->by_inode);
    free_hashes(&file->sent);
    return_memory(file, sizeof *file);
  }
}

static void send_root(struct node *node, const char *directory, unsigned depth) {
  int root = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
  if (root < 0) fail_system("cannot open \"%s\"", directory);
  flush = flush_for(root);
  send_entry(node, root, depth);
  close(root);
}

static void end_pass(void) {
  forget_removed_files();
  emit(record_pass_end, "", is_last_pass, NULL, 0);
  if (fflush(output)) fail_system("cannot send");
}

static void prepare(const char *working_directory) {
  static char buffer[256 << 10];
  setvbuf(output = stdout, buffer, _IOFBF, sizeof buffer);
  if (chdir(working_directory) < 0) fail_system("cannot enter \"%s\"", working_directory);
  for (size_t done = 0; done < sizeof key;) {
    ssize_t count = getrandom((char *)key + done, sizeof key - done, 0);
    if (count < 0) fail_system("cannot get random bytes");
    done += (size_t)count;
  }
}

int transfer_send(const char *directory) {
  prepare("/proc/self/fd");
  for (int request = 0; request != EOF; request = getchar()) {
    pass++;
    is_last_pass = request == 'l';
    send_root(&top, directory, 0);
    end_pass();
    if (is_last_pass) return 0;
  }
  fail_archive("the copy was interrupted");
}

static void describe_file(const char *name, off_t size) {
  block_hash hashes[chunk_bytes / page_bytes];
  size_t step = standby_bytes_per_hash(size);
  int fd = open(name, O_RDONLY | O_NOFOLLOW | O_NOATIME | O_CLOEXEC);
  if (fd < 0) fail_system("cannot open \"%s\"", name);
  emit(record_open, name, (uint64_t)size, NULL, 0);
  for (off_t offset = 0; offset < size; offset += chunk_bytes) {
    off_t data = lseek(fd, offset, SEEK_DATA);
    if (data < 0 && errno == ENXIO) break;
    if (data > offset) offset = data - data % chunk_bytes;
    size_t count = 0, bytes = smaller(chunk_bytes, (size_t)(size - offset));
    read_chunk(fd, offset, bytes, name);
    for (size_t at = 0; at < bytes; at += step) hashes[count++] = hash_of(chunk + at / 8, smaller(step, bytes - at));
    emit(record_hashes, "", (uint64_t)offset, hashes, count * sizeof *hashes);
  }
  close(fd);
}

/* Describes the working directory. Nothing else writes to a standby, so paths are safe here. */
static void describe_children(void) {
  DIR *list = opendir(".");
  if (!list) fail_system("cannot list a directory of the standby");
  for (struct dirent *item; errno = 0, (item = readdir(list));) {
    const char *name = item->d_name;
    struct stat status;
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) continue;
    if (lstat(name, &status) < 0) fail_system("cannot stat \"%s\"", name);
    if (S_ISDIR(status.st_mode)) {
      emit(record_enter, name, 0, NULL, 0);
      if (chdir(name) < 0) fail_system("cannot enter \"%s\"", name);
      describe_children();
      if (fchdir(dirfd(list)) < 0) fail_system("cannot leave \"%s\"", name);
      emit(record_leave, "", 0, NULL, 0);
    } else if (S_ISREG(status.st_mode) && status.st_nlink == 1) describe_file(name, status.st_size);
    /* Describe everything else, including hard links, as special, so that the sender replaces it. */
    else emit(record_special, name, 0, NULL, 0);
  }
  if (errno) fail_system("cannot list a directory of the standby");
  closedir(list);
}

int transfer_describe(const char *folder) {
  prepare(folder);
  /* Discard the numbered links, because their numbers came from an earlier sender. */
  remove_folder("numbered");
  if (chdir("_data") < 0) fail_system("cannot enter \"%s\"", folder);
  emit(record_key, "", 0, key, sizeof key);
  describe_children();
  is_last_pass = true;
  end_pass();
  return 0;
}

static void require_valid(bool condition) {
  if (!condition) fail_archive("the standby's node sent an invalid record");
}

static void read_description(void) {
  struct received next = receive_record();
  require_valid(next.record.kind == record_key && next.record.payload_bytes == sizeof key);
  memcpy(key, next.payload, sizeof key);
  struct node *folder = &top, *node = NULL;
  for (unsigned depth = 0; (next = receive_record()).record.kind != record_pass_end;) {
    struct record record = next.record;
    if (record.kind == record_leave) {
      require_valid(depth-- > 0);
      folder = folder->parent;
    } else if (record.kind == record_hashes) {
      require_valid(node && record.number < (uint64_t)node->sent.size);
      size_t first = record.number / node->sent.bytes_per_hash;
      require_valid(record.payload_bytes <= (hash_count(&node->sent) - first) * sizeof(block_hash));
      memcpy(node->sent.hashes + first, next.payload, record.payload_bytes);
    } else {
      node = child_of(folder, next.name);
      require_valid(!node->type && record.number <= INT64_MAX && depth <= nesting_max + 1);
      /* Record special entries as sockets. No socket is ever sent, so the types differ and the entry is replaced. */
      node->type = record.kind == record_enter ? S_IFDIR : record.kind == record_open ? S_IFREG : S_IFSOCK;
      if (node->type == S_IFREG) resize(&node->sent, &(struct stat){.st_size = (off_t)record.number});
      if (node->type != S_IFDIR) continue;
      folder = node;
      depth++;
    }
  }
}

int transfer_follow(int argc, char **argv) {
  int scratch = open_folder(argv[1]), clock = watch_clock();
  is_standby = true;
  reserve_space(scratch, atoll(argv[0]));
  keep_memory_in(scratch);
  prepare("/proc/self/fd");
  read_description();
  for (int request; (request = getchar()) != EOF;) {
    pass++;
    is_last_pass = request == 'f';
    distrusts_ctimes = was_clock_set(clock);
    if (is_last_pass) start_spooling(scratch);
    begin_pass(request);
    for (int at = 2; at < argc; at += 2) send_root(child_of(&top, argv[at]), argv[at + 1], 1);
    remove_unseen(&top);
    end_pass();
    dprintf(answer_fd, "%ju\n", (uintmax_t)emitted_bytes);
    begin_pass('l');
    if (output != stdout) send_spooled();
  }
  return 0;
}
