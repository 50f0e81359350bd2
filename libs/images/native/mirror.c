#define _GNU_SOURCE
#include "mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct tree {
  dev_t device;
  /* If false, a change may not update the ctime, so every pass compares everything. */
  bool has_reliable_times;
  enum flush flush;
  atomic_llong files, bytes, disk_bytes;
};

struct folder_job {
  struct crew crew;
  struct tree *tree;
  /* `to` is -1 while measuring. */
  int from, to, depth;
  struct exclusions exclusions;
  /* The copy of an entry with an earlier ctime is up to date. */
  int64_t since_ns;
  atomic_bool has_changed;
};

/*
 * Records when a directory of the copy was last updated, and from which source directory. The time counts only while
 * the source inode is the same, because renaming a directory changes no ctime below it. Stored in a sparse file,
 * indexed by the copy's inode number.
 */
struct visit {
  uint64_t copy, source;
  int64_t since_ns;
};

static int scratch, visits;

static bool has_changed(const struct folder_job *job, const struct stat *status) {
  return ctime_ns(status) >= job->since_ns;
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

static void remove_vanished(void *argument) {
  struct folder_job *job = argument;
  struct batch batch = {0};
  struct stat status;
  for (const char *name; (name = next_name(&job->crew, job->to, &batch));)
    if (!find_entry(job->from, name, &status)) remove_entry(job->to, name);
}

static void visit_entries(void *argument);

/* Closes `to`. */
static void visit_folder(struct tree *tree, const struct original *from, int to, int depth, bool is_new,
                         struct exclusions outer) {
  struct folder_job job = {.tree = tree, .to = to, .depth = depth, .since_ns = INT64_MIN};
  job.exclusions = exclusions_below(outer, from->name);
  job.from = enter_folder(from, tree->device, depth);
  if (to >= 0) {
    if (tree->has_reliable_times) job.since_ns = record_visit(from, to, is_new);
    /* Read the ctime after recording the visit's time, so that every change is seen by this pass or the next. */
    struct stat status;
    if (fstat(job.from, &status) < 0) fail_system("cannot read \"%s\"", from->name);
    job.has_changed = has_changed(&job, &status);
    if (job.has_changed) crew_run(&job.crew, remove_vanished, &job);
  }
  crew_run(&job.crew, visit_entries, &job);
  close(job.from);
  free(job.exclusions.paths);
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
  visit_folder(job->tree, from, to, job->depth + 1, is_new, job->exclusions);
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
  for (const char *name; (name = next_name(&job->crew, job->from, &batch));) {
    if (is_excluded(job->exclusions, name) || !find_entry(job->from, name, &status)) continue;
    bool is_folder = S_ISDIR(status.st_mode);
    if (S_ISREG(status.st_mode)) {
      files++;
      bytes += status.st_size;
    }
    disk_bytes += disk_share(&status);
    if (is_folder || (job->to >= 0 && has_changed(job, &status))) visit_entry(job, name);
  }
  job->tree->files += files;
  job->tree->bytes += bytes;
  job->tree->disk_bytes += disk_bytes;
}

static void visit_tree(const char *source, int to, bool is_live) {
  struct original from = {.fd = open_folder(source), .name = source};
  if (fstat(from.fd, &from.status) < 0) fail_system("cannot read \"%s\"", source);
  enum flush flush = flush_for(from.fd);
  struct tree tree = {
      .device = from.status.st_dev, .has_reliable_times = flush != flush_none, .flush = is_live ? flush : flush_none};
  visit_folder(&tree, &from, to, 0, false, all_exclusions);
  close(from.fd);
  printf("%lld %lld %lld ", tree.files, tree.bytes, tree.disk_bytes);
}

int mirror_trees(int argc, char **argv) {
  crew_init();
  scratch = open_folder(argv[1]);
  reserve_space(scratch, atoll(argv[0]));
  visits = openat(scratch, "visits", O_RDWR | O_CREAT | O_EXCL, 0600);
  if (visits < 0) fail_system("cannot write to \"%s\"", argv[1]);
  int clock = watch_clock();
  for (int command = 'l'; command == 'l' && (command = getchar()) != EOF;) {
    /* Discard the recorded visit times if the clock has been set, because they are then unreliable. */
    if (was_clock_set(clock) && ftruncate(visits, 0) < 0) fail_system("cannot write to \"%s\"", argv[1]);
    begin_pass(command);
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
