/*
 * Copies directory trees that are being written to, and brings the copies up to date in later passes.
 *
 *   enxame-unpack mirror RESERVE SCRATCH SOURCE COPY [SOURCE COPY]...
 *   enxame-unpack measure SOURCE
 *
 * `mirror` makes one pass for each byte on stdin: `l` while the writers are live, `f` while they are frozen. Only a
 * frozen pass leaves exact copies. Each pass prints one line: `FILES BYTES DISK_BYTES` for each tree, then the
 * milliseconds spent on flushing the sources. `measure` only prints such a line. The program fails rather than
 * leave less than RESERVE bytes free. SCRATCH and each COPY are empty directories on one file system.
 *
 * A container controls each SOURCE. Every entry is therefore opened by its single name with O_PATH | O_NOFOLLOW, and
 * read only through that descriptor once its type is known: no link is followed, and no device or FIFO is opened.
 *
 * What one pass remembers for the next is in SCRATCH, so memory does not grow with the trees.
 */
#ifndef ENXAME_MIRROR_H
#define ENXAME_MIRROR_H

#include "unpack.h"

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
/* For `work` to call when there are more pieces: adds a thread if a core is idle. */
void crew_grow(struct crew *crew);

/* An entry of a source tree. */
struct original {
  /* May be an O_PATH descriptor. */
  int fd;
  const char *name;
  struct stat status;
};

/* mirror_data.c */
void reserve_space(int folder, int64_t bytes);
/* Call before writing. Fails if the disk is down to its reserve. */
void claim_space(int64_t bytes);
/* Makes the open file `to` equal to the open file `from`. Writes only the blocks that differ, and keeps holes. */
void mirror_data(int from, int to, const char *name);

/* mirror_entry.c */
enum flush { flush_none, flush_pages, flush_file };
extern atomic_llong flush_ns;
int64_t clock_ns(clockid_t clock);
/* False if there is no such entry. */
bool find_entry(int folder, const char *name, struct stat *status);
void remove_entry(int folder, const char *name);
void mirror_attributes(const struct original *from, int to);
/* Copies anything but a directory into `folder`. `links` holds the copies of inodes that have several names. */
void mirror_entry(const struct original *from, int folder, int links, enum flush flush);

#endif
