/*
 * Copies directory trees that are being written to, and brings the copies up to date in later passes.
 *
 *   enxame-unpack mirror RESERVE SCRATCH SOURCE COPY [SOURCE COPY]... [-- EXCLUDED...]
 *   enxame-unpack measure SOURCE [-- EXCLUDED...]
 *
 * `mirror` makes one pass for each byte on stdin: `l` while the writers are live, `f` while they are frozen. The frozen
 * pass is the last, and only it leaves exact copies. Each pass prints one line: `FILES BYTES DISK_BYTES` for each tree,
 * then the milliseconds spent on flushing the sources. `measure` only prints such a line. The program fails rather than
 * leave less than RESERVE bytes free. SCRATCH and each COPY are empty directories on one file system.
 * Each EXCLUDED is a SOURCE, a slash and a plain relative path, and is left out with all that is below it.
 *
 * A container controls each SOURCE. Every entry is therefore opened by its single name with O_PATH | O_NOFOLLOW, and
 * read only through that descriptor once its type is known: no link is followed, and no device or FIFO is opened.
 *
 * What one pass remembers for the next is in SCRATCH, so memory does not grow with the trees.
 */
#ifndef ENXAME_MIRROR_H
#define ENXAME_MIRROR_H

#include "unpack.h"

#include <dirent.h>
#include <linux/limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/stat.h>

/* mirror.c */
int mirror_trees(int argc, char **argv);
int measure_tree(const char *path);

/* crew.c: spreads one job over the idle cores. Every thread runs `work`, which takes pieces until none are left. */
enum { crew_threads_max = 8 };
struct crew {
  void (*work)(void *job);
  void *job;
  pthread_t owner, helpers[crew_threads_max];
  int helper_count;
};
void crew_init(void);
void crew_run(struct crew *crew, void (*work)(void *job), void *job);
/* `work` calls this when more pieces remain. Adds a thread if a core is idle. */
void crew_grow(struct crew *crew);

/* mirror_clock.c */
enum {
  /* A ctime counts as past only after this long, because some file systems store whole seconds. */
  time_margin_ns = 1000 * 1000 * 1000,
};
int64_t clock_ns(clockid_t clock);
int64_t ctime_ns(const struct stat *status);
int watch_clock(void);
/* True once for each time that the clock has been set since `watch_clock`. */
bool was_clock_set(int watch);
/* `enxame-unpack clock`: answers each byte on stdin with a number that grows whenever the clock has been set. */
int report_clock(void);

/* mirror_source.c: reads a tree that a container controls. */
enum {
  depth_max = 512,
  /* Threads share a directory in batches of entries of this size. */
  batch_bytes = 1024,
};
/* An entry of a source tree. */
struct original {
  /* May be an O_PATH descriptor. */
  int fd;
  const char *name;
  struct stat status;
};
struct batch {
  _Alignas(struct dirent64) char bytes[batch_bytes + sizeof(struct dirent64)];
  ssize_t at, length;
};
/* A path that resolves to the descriptor's own inode, without following it if it is a symbolic link. */
struct fd_path {
  char text[32];
};
struct fd_path path_of(int fd);
/* The paths to leave out, relative to one directory. */
struct exclusions {
  char **paths;
  int count;
};
/* The exclusions as given on the command line, each beginning with its SOURCE. */
extern struct exclusions all_exclusions;
bool is_excluded(struct exclusions exclusions, const char *name);
/* The exclusions of the directory `name`. The caller frees their `paths`. */
struct exclusions exclusions_below(struct exclusions outer, const char *name);
int open_folder(const char *path);
/* Opens a directory for listing. Fails if it is nested too deeply, or is not on `device`. */
int enter_folder(const struct original *from, dev_t device, int depth);
/* Returns the directory's next name. Threads may share the descriptor: the kernel gives each entry to only one. */
const char *next_name(struct crew *crew, int folder, struct batch *batch);
/* False if there is no such entry. */
bool find_entry(int folder, const char *name, struct stat *status);
/* Returns the disk space attributed to one name. An inode's space is divided among its hard links. */
int64_t disk_share(const struct stat *status);
void read_target(int folder, const char *name, char target[PATH_MAX]);
/* Returns the end of the list. */
char *list_xattrs(const char *path, char keys[XATTR_LIST_MAX], const char *name);
enum flush { flush_none, flush_pages, flush_twice };
extern atomic_llong flush_ns;
extern bool is_frozen;
/* `command` is the byte from stdin that starts the pass. */
void begin_pass(int command);
/*
 * Returns how to flush files on this file system. `flush_none` means that even after a flush, a change may not update
 * the ctime.
 */
enum flush flush_for(int fd);
/* Waits for writes in progress on the file. Returns false on error. */
bool await_writes(int file);
/* Opens a regular file for reading. After the flush, whatever changes its content also changes its ctime. */
int open_flushed(const struct original *from, enum flush flush);

/* mirror_data.c */
void reserve_space(int folder, int64_t bytes);
/* Call before writing. Fails if the disk is down to its reserve. */
void claim_space(int64_t bytes);
/* The same, but returns the reason, or NULL. Both look at the disk once for every `space_check_bytes`. */
const char *why_no_space(int64_t bytes);
enum { space_check_bytes = 1 << 20 };
/* False once it is known that the disk has no reflinks. */
extern atomic_bool may_clone;
/* Makes `to` share the blocks of `from`. False if that is impossible, or if `mirror_data` is the better way. */
bool clone_data(int from, int to);
/* Makes the open file `to` equal to the open file `from`. Writes only the blocks that differ, and keeps holes. */
void mirror_data(int from, int to, const char *name);

/* mirror_entry.c */
void remove_entry(int folder, const char *name);
void mirror_attributes(const struct original *from, int to);
/* Copies anything but a directory or a socket into `folder`. `links` holds the copies of inodes with several names. */
void mirror_entry(const struct original *from, int folder, int links, enum flush flush);

#endif
