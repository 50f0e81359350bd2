#define _GNU_SOURCE
#include "mirror.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/timerfd.h>
#include <sys/vfs.h>
#include <unistd.h>

enum {
  depth_max = 512,
  /* Threads share a directory in batches of entries of this size. */
  batch_bytes = 1024,
  /* Some file systems store whole seconds. */
  time_margin_ns = 1000 * 1000 * 1000,
  frozen_niceness = -15,
};

struct tree {
  dev_t device;
  /* False: a change need not show in a ctime, so every pass compares everything. */
  bool has_reliable_times;
  enum flush flush;
  atomic_llong files, bytes, disk_bytes;
};

struct folder_job {
  struct crew crew;
  struct tree *tree;
  /* `to` is -1 while measuring. */
  int from, to, depth;
  /* The copy of an entry with an earlier ctime is up to date. */
  int64_t since_ns;
  atomic_bool has_changed;
};

/*
 * When a directory of the copy was last updated, and from which source. Renaming a directory changes no time below it,
 * so times count only while the source is the same. Stored in a sparse file, by the copy's inode number.
 */
struct visit {
  uint64_t copy, source;
  int64_t since_ns;
};

static int scratch, visits;

static bool has_changed(const struct folder_job *job, const struct stat *status) {
  return status->st_ctim.tv_sec * 1000000000LL + status->st_ctim.tv_nsec >= job->since_ns;
}

/* Records this visit, and returns `since_ns` of the last one. */
static int64_t record_visit(const struct original *from, int to, bool is_new) {
  struct stat copy;
  if (fstat(to, &copy) < 0) fail_system("cannot read the copy of \"%s\"", from->name);
  struct visit last = {0}, now = {copy.st_ino, from->status.st_ino, clock_ns(CLOCK_REALTIME_COARSE) - time_margin_ns};
  off_t offset = (uint32_t)copy.st_ino * (off_t)sizeof now;
  if (pread(visits, &last, sizeof last, offset) < 0 || pwrite(visits, &now, sizeof now, offset) != sizeof now)
    fail_system("cannot record the copy of \"%s\"", from->name);
  return !is_new && last.copy == now.copy && last.source == now.source ? last.since_ns : INT64_MIN;
}

struct batch {
  _Alignas(struct dirent64) char bytes[batch_bytes + sizeof(struct dirent64)];
  ssize_t at, length;
};

/* The kernel gives each entry to only one of the threads that read the descriptor. */
static const char *next_name(struct folder_job *job, int folder, struct batch *batch) {
  for (;;) {
    if (batch->at == batch->length) {
      batch->at = 0;
      batch->length = getdents64(folder, batch->bytes, batch_bytes);
      /* ENOENT: the directory has been removed meanwhile. */
      if (batch->length < 0 && errno != ENOENT) fail_system("cannot list a directory");
      if (batch->length <= 0) return NULL;
      if (batch->length > batch_bytes * 3 / 4) crew_grow(&job->crew);
    }
    struct dirent64 *entry = (struct dirent64 *)(batch->bytes + batch->at);
    batch->at += entry->d_reclen;
    if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) return entry->d_name;
  }
}

static void remove_vanished(void *argument) {
  struct folder_job *job = argument;
  struct batch batch = {0};
  struct stat status;
  for (const char *name; (name = next_name(job, job->to, &batch));)
    if (!find_entry(job->from, name, &status)) remove_entry(job->to, name);
}

static void visit_entries(void *argument);

/* Closes `to`. */
static void visit_folder(struct tree *tree, const struct original *from, int to, int depth, bool is_new) {
  if (depth > depth_max) fail_archive("directories are nested more than %d levels deep", depth_max);
  if (from->status.st_dev != tree->device) fail_archive("another file system is mounted at \"%s\"", from->name);
  struct folder_job job = {.tree = tree, .to = to, .depth = depth, .since_ns = INT64_MIN};
  job.from = openat(from->fd, ".", O_RDONLY | O_DIRECTORY | O_NOATIME);
  if (job.from < 0) fail_system("cannot open \"%s\"", from->name);
  if (to >= 0) {
    if (tree->has_reliable_times) job.since_ns = record_visit(from, to, is_new);
    /* The ctime is read after the visit's time, so that no change falls between the two. */
    struct stat status;
    if (fstat(job.from, &status) < 0) fail_system("cannot read \"%s\"", from->name);
    job.has_changed = has_changed(&job, &status);
    if (job.has_changed) crew_run(&job.crew, remove_vanished, &job);
  }
  crew_run(&job.crew, visit_entries, &job);
  close(job.from);
  if (to < 0) return;
  if (job.has_changed) mirror_attributes(from, to);
  close(to);
}

static void visit_subfolder(struct folder_job *job, const struct original *from) {
  int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_NOATIME;
  int to = job->to < 0 ? -1 : openat(job->to, from->name, flags);
  bool is_new = job->to >= 0 && to < 0;
  if (is_new) {
    job->has_changed = true;
    claim_space(from->status.st_blksize);
    remove_entry(job->to, from->name);
    if (mkdirat(job->to, from->name, 0700) < 0 || (to = openat(job->to, from->name, flags)) < 0)
      fail_system("cannot copy \"%s\"", from->name);
  }
  visit_folder(job->tree, from, to, job->depth + 1, is_new);
}

static void visit_entry(struct folder_job *job, const char *name) {
  struct original from = {.fd = openat(job->from, name, O_PATH | O_NOFOLLOW), .name = name};
  if (from.fd < 0 && errno == ENOENT) return;
  if (from.fd < 0 || fstat(from.fd, &from.status) < 0) fail_system("cannot open \"%s\"", name);
  if (S_ISDIR(from.status.st_mode)) visit_subfolder(job, &from);
  else if (job->to >= 0) {
    job->has_changed = true;
    mirror_entry(&from, job->to, scratch, job->tree->flush);
  }
  close(from.fd);
}

/* An unchanged file costs one system call. */
static void visit_entries(void *argument) {
  struct folder_job *job = argument;
  struct batch batch = {0};
  struct stat status;
  uint64_t files = 0, bytes = 0, disk_bytes = 0;
  for (const char *name; (name = next_name(job, job->from, &batch));) {
    if (!find_entry(job->from, name, &status)) continue;
    bool is_folder = S_ISDIR(status.st_mode);
    if (S_ISREG(status.st_mode)) {
      files++;
      bytes += status.st_size;
    }
    disk_bytes += status.st_blocks * 512 / (is_folder || status.st_nlink == 0 ? 1 : status.st_nlink);
    if (is_folder || (job->to >= 0 && has_changed(job, &status))) visit_entry(job, name);
  }
  job->tree->files += files;
  job->tree->bytes += bytes;
  job->tree->disk_bytes += disk_bytes;
}

static int open_folder(const char *path) {
  int fd = open(path, O_RDONLY | O_DIRECTORY);
  if (fd < 0) fail_system("cannot open \"%s\"", path);
  return fd;
}

static void visit_tree(const char *source, int to, bool is_live) {
  struct original from = {.fd = open_folder(source), .name = source};
  struct statfs disk;
  if (fstat(from.fd, &from.status) < 0 || fstatfs(from.fd, &disk) < 0) fail_system("cannot read \"%s\"", source);
  bool is_btrfs = disk.f_type == BTRFS_SUPER_MAGIC;
  struct tree tree = {
      .device = from.status.st_dev,
      /* tmpfs, for one, sets no time for writes through mmap. */
      .has_reliable_times = disk.f_type == EXT4_SUPER_MAGIC || disk.f_type == XFS_SUPER_MAGIC || is_btrfs,
  };
  /* Writing only the pages spares a flush of the disk's cache for each file, but btrfs may defer it. */
  if (is_live && tree.has_reliable_times) tree.flush = is_btrfs ? flush_file : flush_pages;
  visit_folder(&tree, &from, to, 0, false);
  close(from.fd);
  printf("%lld %lld %lld ", tree.files, tree.bytes, tree.disk_bytes);
}

/* Reading the result fails with ECANCELED once each time that the clock has been set. */
static int watch_clock(void) {
  int timer = timerfd_create(CLOCK_REALTIME, TFD_NONBLOCK);
  struct itimerspec never = {.it_value.tv_sec = INT64_MAX};
  if (timer < 0 || timerfd_settime(timer, TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET, &never, NULL) < 0)
    fail_system("cannot watch the clock");
  return timer;
}

int mirror_trees(int argc, char **argv) {
  crew_init();
  scratch = open_folder(argv[1]);
  reserve_space(scratch, atoll(argv[0]));
  visits = openat(scratch, "visits", O_RDWR | O_CREAT | O_EXCL, 0600);
  if (visits < 0) fail_system("cannot write to \"%s\"", argv[1]);
  int clock = watch_clock();
  for (int command = 'l'; command == 'l' && (command = getchar()) != EOF;) {
    uint64_t ticks;
    /* After a jump of the clock, times prove nothing. */
    if (read(clock, &ticks, sizeof ticks) < 0 && errno == ECANCELED && ftruncate(visits, 0) < 0)
      fail_system("cannot write to \"%s\"", argv[1]);
    /* A service waits for the frozen pass. */
    if (command == 'f') setpriority(PRIO_PROCESS, 0, frozen_niceness);
    flush_ns = 0;
    for (int at = 2; at < argc; at += 2) visit_tree(argv[at], open_folder(argv[at + 1]), command == 'l');
    printf("%lld\n", flush_ns / 1000000);
    fflush(stdout);
  }
  return 0;
}

int measure_tree(const char *path) {
  crew_init();
  visit_tree(path, -1, false);
  printf("0\n");
  return 0;
}
