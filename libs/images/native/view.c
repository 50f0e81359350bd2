#define _GNU_SOURCE
#include "view.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <unistd.h>

static struct view *views;
static atomic_int view_count;
static int clock_watch;

void fail_view(const char *reason) {
  fprintf(stderr, "%s\n", reason);
  exit(exit_no_view);
}

bool has_clock_jumped(void) {
  static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
  static bool has_jumped;
  pthread_mutex_lock(&lock);
  bool result = has_jumped = has_jumped || was_clock_set(clock_watch);
  pthread_mutex_unlock(&lock);
  return result;
}

int unmount_view(const char *path) {
  if (umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW) < 0 && errno != EINVAL && errno != ENOENT)
    fail_system("cannot unmount \"%s\"", path);
  return 0;
}

/* Unmounts all views. Otherwise they would stay mounted after this process exits, and fail every request. */
static void unmount_all(void) {
  for (int index = 0; index < view_count; index++) umount2(views[index].path, MNT_DETACH | UMOUNT_NOFOLLOW);
}

static void end_on_signal(int number) {
  unmount_all();
  _exit(128 + number);
}

static void prepare_view(struct view *view) {
  struct inode top = {0};
  view->source_fd = open_folder(view->source);
  if (fstat(view->source_fd, &top.status) < 0) fail_system("cannot read \"%s\"", view->source);
  view->device = top.status.st_dev;
  view->flush = flush_for(view->source_fd);
  if (view->flush == flush_none) fail_view("the file system is not ext4, XFS or btrfs");
  int reopened = find_handle(&top, view->source_fd) ? open_source(view, &top, O_PATH) : -1;
  if (reopened < 0) fail_view("files cannot be opened by their handles");
  close(reopened);
}

struct totals {
  long long files, bytes, disk_bytes;
};

static int compare_names(const void *a, const void *b) {
  return strcmp((*(struct name *const *)a)->text, (*(struct name *const *)b)->text);
}

/* Sorts and counts a directory's entries. This runs after the writers are thawed, to keep their pause short. */
static void finish_folder(struct view *view, struct inode *folder, struct totals *totals) {
  for (struct name *name = folder->names; name; name = name->next) folder->name_count++;
  struct name **slot = folder->sorted = allocate((folder->name_count + 1) * sizeof *slot);
  view->has_xattrs |= folder->xattr_bytes > 0;
  for (struct name *name = folder->names; name; name = name->next) {
    const struct stat *status = &name->inode->status;
    *slot++ = name;
    view->has_xattrs |= name->inode->xattr_bytes > 0;
    totals->disk_bytes += disk_share(status);
    if (S_ISDIR(status->st_mode)) finish_folder(view, name->inode, totals);
    if (!S_ISREG(status->st_mode)) continue;
    totals->files++;
    totals->bytes += status->st_size;
  }
  qsort(folder->sorted, folder->name_count, sizeof *slot, compare_names);
}

static void open_views(void) {
  uint64_t epoch, nonce;
  if (!is_frozen || scanf("%" SCNx64 " %" SCNx64, &epoch, &nonce) != 2 || getchar() != '\n') exit(exit_usage);
  /* A clock jump during the passes may have hidden a change, even in a file that has a copy. */
  is_outdated = has_clock_jumped();
  for (struct view *view = views; view < views + view_count; view++) {
    struct totals totals = {0};
    finish_folder(view, view->scanned, &totals);
    view->epoch = epoch;
    view->nonce = nonce;
    if (!is_outdated) view->root = view->scanned;
    printf("%lld %lld %lld ", totals.files, totals.bytes, totals.disk_bytes);
  }
  printf("0\n");
}

/* Drops the OOM protection inherited from the agent, because the records of a huge tree can take a lot of memory. */
static void give_up_oom_protection(void) {
  FILE *score = fopen("/proc/self/oom_score_adj", "w");
  if (!score) return;
  fputs("500", score);
  fclose(score);
}

int view_trees(int argc, char **argv) {
  /* Under SELinux every file in a view would have FUSE's label instead of its own, and a restore would apply it. */
  if (access("/sys/fs/selinux/enforce", F_OK) == 0) fail_view("SELinux is enabled");
  give_up_oom_protection();
  crew_init();
  clock_watch = watch_clock();
  int scratch = open_folder(argv[3]);
  reserve_space(scratch, atoll(argv[0]));
  scan_init(scratch, atoll(argv[1]), atoll(argv[2]) * 1000000000LL);
  views = allocate(argc / 2 * sizeof *views);
  atexit(unmount_all);
  signal(SIGTERM, end_on_signal);
  signal(SIGPIPE, end_on_signal);
  prctl(PR_SET_PDEATHSIG, SIGTERM);
  for (int at = 4; at < argc; at += 2) {
    struct view *view = &views[view_count];
    *view = (struct view){.source = argv[at], .path = argv[at + 1]};
    prepare_view(view);
    view_count++;
    serve_view(view);
  }
  for (int command; (command = getchar()) != EOF; fflush(stdout)) {
    if (command == 's') open_views();
    else if (command == '?') printf("%d\n", is_outdated);
    else if (is_frozen) return exit_usage;
    else {
      begin_pass(command);
      scan_views(views, view_count);
      printf("%lld\n", flush_ns / 1000000);
    }
  }
  return 0;
}
