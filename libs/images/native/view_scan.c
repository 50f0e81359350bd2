/* The scanning passes of a view. Files are identified by inode, so renames and hard links need no special handling. */
#define _GNU_SOURCE
#include "view.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

enum {
  bucket_count = 1 << 18,
  /* The records may take a tenth of the machine's memory. */
  memory_divisor = 10,
};

static struct inode *_Atomic buckets[bucket_count];
static int scratch, pass;
static int64_t copy_since_ns;
static atomic_llong spare_disk_bytes, spare_memory_bytes;

void scan_init(int folder, int64_t budget_bytes, int64_t since_ns) {
  scratch = folder;
  spare_disk_bytes = budget_bytes;
  copy_since_ns = since_ns;
  spare_memory_bytes = sysconf(_SC_PHYS_PAGES) / memory_divisor * sysconf(_SC_PAGESIZE);
}

void *allocate(size_t bytes) {
  void *memory = (spare_memory_bytes -= bytes) < 0 ? NULL : calloc(1, bytes);
  if (!memory) fail_view("there are too many files for this machine's memory");
  return memory;
}

/* Returns the record of this inode, which may be new and empty. */
static struct inode *record_of(const struct stat *status) {
  struct inode *_Atomic *bucket = &buckets[status->st_ino % bucket_count];
  struct inode *first = *bucket, *fresh = NULL;
  for (;;) {
    for (struct inode *each = first; each; each = each->next_in_bucket)
      if (each->number == status->st_ino && each->device == status->st_dev) {
        free(fresh);
        return each;
      }
    if (!fresh) fresh = allocate(sizeof *fresh);
    fresh->device = status->st_dev;
    fresh->number = status->st_ino;
    fresh->next_in_bucket = first;
    if (atomic_compare_exchange_strong(bucket, &first, fresh)) return fresh;
  }
}

static struct fd_path copy_name(const struct inode *inode) {
  struct fd_path name;
  snprintf(name.text, sizeof name.text, "%p", (const void *)inode);
  return name;
}

int open_copy(const struct inode *inode, int flags) {
  return openat(scratch, copy_name(inode).text, flags | O_NOATIME, 0600);
}

static void drop_copy(struct inode *inode) {
  remove_entry(scratch, copy_name(inode).text);
  inode->has_copy = false;
}

bool find_handle(struct inode *inode, int fd) {
  int mount;
  inode->handle.bytes = handle_bytes_max;
  return name_to_handle_at(fd, "", (void *)&inode->handle, &mount, AT_EMPTY_PATH) == 0;
}

int open_source(const struct view *view, struct inode *inode, int flags) {
  return open_by_handle_at(view->source_fd, (void *)&inode->handle, flags);
}

static void record_xattrs(struct inode *inode, const struct original *from) {
  char keys[XATTR_LIST_MAX], value[XATTR_SIZE_MAX];
  struct fd_path path = path_of(from->fd);
  inode->xattr_bytes = 0;
  for (char *key = keys, *end = list_xattrs(path.text, keys, from->name); key < end; key += strlen(key) + 1) {
    ssize_t length = getxattr(path.text, key, value, sizeof value);
    if (length < 0 && errno == ENODATA) continue;
    if (length < 0) fail_system("cannot read attribute %s of \"%s\"", key, from->name);
    size_t added = strlen(key) + 1 + sizeof(uint32_t) + length;
    char *all = allocate(inode->xattr_bytes + added), *at = all + inode->xattr_bytes;
    if (inode->xattr_bytes > 0) memcpy(all, inode->xattrs, inode->xattr_bytes);
    memcpy(mempcpy(stpcpy(at, key) + 1, &(uint32_t){length}, sizeof(uint32_t)), value, length);
    free(inode->xattrs);
    spare_memory_bytes += inode->xattr_bytes;
    inode->xattrs = all;
    inode->xattr_bytes += added;
  }
}

static bool take_budget(int64_t bytes) {
  if ((spare_disk_bytes -= bytes) >= 0) return true;
  spare_disk_bytes += bytes;
  return false;
}

/* If `is_needed` is false, the copy is optional: it only avoids a retry if the file changes while it is being read. */
static void copy_content(struct inode *inode, int file, const char *name, bool is_needed) {
  int64_t bytes = inode->status.st_blocks * 512;
  if (!is_needed && !may_clone && bytes > spare_disk_bytes) return;
  claim_space(inode->status.st_blksize);
  int copy = open_copy(inode, O_RDWR | O_CREAT);
  if (copy < 0) fail_system("cannot copy \"%s\"", name);
  inode->has_copy = true;
  if (!clone_data(file, copy)) {
    if (is_needed || take_budget(bytes)) mirror_data(file, copy, name);
    else drop_copy(inode);
  }
  /* Processes on the host are not frozen, so take the size from the copy, which is what readers get. */
  if (is_frozen) inode->status.st_size = lseek(copy, 0, SEEK_END);
  close(copy);
}

/* `past_ns` was read from the clock before `from->status`, so every later change gives the file another ctime. */
static void update_record(const struct view *view, struct inode *inode, const struct original *from, int64_t past_ns) {
  inode->is_settled = false;
  inode->status = from->status;
  /* A file that is mounted from another file system may have unreliable times. */
  bool is_settled = !is_frozen && ctime_ns(&from->status) < past_ns && from->status.st_dev == view->device;
  if (S_ISREG(from->status.st_mode)) {
    int file = open_flushed(from, is_frozen ? flush_none : view->flush);
    bool is_needed = !is_settled || inode->has_copy || !find_handle(inode, file);
    if (is_needed || ctime_ns(&from->status) >= copy_since_ns) copy_content(inode, file, from->name, is_needed);
    close(file);
  } else if (S_ISLNK(from->status.st_mode)) {
    char target[PATH_MAX];
    read_target(from->fd, "", target);
    free(inode->target);
    inode->target = strcpy(allocate(strlen(target) + 1), target);
  }
  record_xattrs(inode, from);
  inode->is_settled = is_settled;
}

struct scan_job {
  struct crew crew;
  const struct view *view;
  int from, depth;
  struct exclusions exclusions;
  /* NULL in a live pass, which records no directories. */
  struct inode *folder;
};

static void scan_entries(void *argument);

static struct inode *scan_folder(const struct view *view, const struct original *from, int depth,
                                 struct exclusions outer) {
  struct scan_job job = {.view = view, .from = enter_folder(from, view->device, depth), .depth = depth};
  job.exclusions = exclusions_below(outer, from->name);
  if (is_frozen) {
    job.folder = allocate(sizeof *job.folder);
    job.folder->status = from->status;
    record_xattrs(job.folder, from);
  }
  crew_run(&job.crew, scan_entries, &job);
  close(job.from);
  free(job.exclusions.paths);
  return job.folder;
}

/* Returns NULL for an entry that is left out. An unchanged file costs one system call. */
static struct inode *scan_entry(const struct scan_job *job, const char *name) {
  struct original from = {.name = name};
  if (is_excluded(job->exclusions, name) || !find_entry(job->from, name, &from.status)) return NULL;
  struct inode *inode = S_ISDIR(from.status.st_mode) ? NULL : record_of(&from.status);
  if (inode && inode->is_settled && ctime_ns(&inode->status) == ctime_ns(&from.status)) {
    inode->pass = pass;
    return inode;
  }
  int64_t past_ns = clock_ns(CLOCK_REALTIME_COARSE) - time_margin_ns;
  from.fd = openat(job->from, name, O_PATH | O_NOFOLLOW);
  if (from.fd < 0 && errno == ENOENT) return NULL;
  if (from.fd < 0 || fstat(from.fd, &from.status) < 0) fail_system("cannot open \"%s\"", name);
  if (S_ISDIR(from.status.st_mode)) inode = scan_folder(job->view, &from, job->depth + 1, job->exclusions);
  /* Skip sockets, which are useless without the process that listens on them. */
  else if (S_ISSOCK(from.status.st_mode)) inode = NULL;
  else {
    inode = record_of(&from.status);
    if (atomic_exchange(&inode->pass, pass) != pass) update_record(job->view, inode, &from, past_ns);
  }
  close(from.fd);
  return inode;
}

static void scan_entries(void *argument) {
  struct scan_job *job = argument;
  struct batch batch = {0};
  for (const char *text; (text = next_name(&job->crew, job->from, &batch));) {
    struct inode *inode = scan_entry(job, text);
    if (!inode || !job->folder) continue;
    struct name *name = allocate(sizeof *name + strlen(text) + 1);
    name->inode = inode;
    strcpy(name->text, text);
    name->next = atomic_exchange(&job->folder->names, name);
  }
}

/*
 * Drops the copies of files that this pass did not see, which are usually deleted. A file that was missed because its
 * directory moved is read again by the next pass.
 */
static void drop_unseen_copies(void) {
  for (int bucket = 0; bucket < bucket_count; bucket++)
    for (struct inode *inode = buckets[bucket]; inode; inode = inode->next_in_bucket)
      if (inode->has_copy && inode->pass != pass) {
        inode->is_settled = false;
        drop_copy(inode);
      }
}

void scan_views(struct view *views, int count) {
  pass++;
  for (struct view *view = views; view < views + count; view++) {
    struct original top = {.fd = view->source_fd, .name = view->source};
    if (fstat(top.fd, &top.status) < 0) fail_system("cannot read \"%s\"", view->source);
    view->scanned = scan_folder(view, &top, 0, all_exclusions);
  }
  if (!is_frozen) drop_unseen_copies();
}
