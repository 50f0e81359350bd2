/*
 * Shows directory trees as they were at one instant, through FUSE, and copies only the files that are likely to change.
 *
 *   enxame-unpack view RESERVE BUDGET SINCE SCRATCH SOURCE VIEW [SOURCE VIEW]... [-- EXCLUDED...]
 *   enxame-unpack unmount VIEW
 *
 * The passes, their output, RESERVE, SCRATCH and EXCLUDED are those of mirror.h. The frozen pass records every name and
 * attribute in memory. The content of a file comes from one of two places:
 *   - A copy in SCRATCH. Every file that is not settled (see `struct inode`) has one. So do the files that have changed
 *     since SINCE, in seconds since 1970, as far as reflinks or BUDGET bytes allow.
 *   - The source itself. The file's ctime is checked after every read, and the read fails with EIO if it has changed.
 * A reader therefore gets the bytes of the instant or an error, whatever SINCE and BUDGET are.
 *
 * After the frozen pass, stdin takes two more commands:
 *   s EPOCH NONCE   opens the views, and prints their sizes like a pass. Both numbers are hexadecimal.
 *   ?               prints 1 if a view has refused to open or to be read, because a file or the clock has changed; else 0.
 *
 * A settled file shows its inode number mixed with EPOCH, and any other file mixed with NONCE. If two views show the same
 * inode number and ctime, the content is the same too, so restic may skip the file. For that, the caller must choose a
 * new random NONCE for each view, and a new random EPOCH whenever the clock has been set.
 *
 * The exit code `exit_no_view` means that the trees must be copied with `mirror` instead.
 */
#ifndef ENXAME_VIEW_H
#define ENXAME_VIEW_H

#include "mirror.h"

/* Enough for the file handles of ext4, XFS and btrfs. */
enum { handle_bytes_max = 24 };

struct name {
  struct name *next;
  struct inode *inode;
  char text[];
};

/* The records are never freed, so their addresses serve as FUSE's node IDs and as the names of the copies. */
struct inode {
  struct inode *next_in_bucket;
  dev_t device;
  ino_t number;
  struct stat status;
  /* The last pass that has seen it. The thread that sets this owns the record for that pass. */
  atomic_int pass;
  /*
   * True if the file was flushed when its ctime was already in the past. Its content is then unchanged as long as its
   * ctime is.
   */
  atomic_bool is_settled;
  bool has_copy;
  /* For each extended attribute: its key with a zero byte, the value's length as a uint32_t, and the value. */
  char *xattrs;
  size_t xattr_bytes;
  char *target;
  /* A file handle, which reopens a regular file even after it is moved and never refers to a different file. */
  struct {
    unsigned bytes;
    int type;
    unsigned char data[handle_bytes_max];
  } handle;
  /* A directory's entries: a list during the frozen pass, and a sorted array afterwards. */
  struct name *_Atomic names;
  struct name **sorted;
  size_t name_count;
};

struct view {
  const char *source, *path;
  int source_fd, fuse;
  dev_t device;
  enum flush flush;
  struct inode *scanned;
  /* NULL until the view is opened. */
  struct inode *_Atomic root;
  bool has_xattrs;
  uint64_t epoch, nonce;
};

/* view.c */
int view_trees(int argc, char **argv);
int unmount_view(const char *path);
noreturn void fail_view(const char *reason);
/* Whether the clock has been set since the program began. */
bool has_clock_jumped(void);

/* view_scan.c */
void scan_init(int scratch, int64_t budget_bytes, int64_t since_ns);
/* Returns zeroed memory. Gives up the view if the records grow too large for this machine. */
void *allocate(size_t bytes);
void scan_views(struct view *views, int count);
int open_copy(const struct inode *inode, int flags);
/* Fills in `inode->handle`. */
bool find_handle(struct inode *inode, int fd);
int open_source(const struct view *view, struct inode *inode, int flags);

/* view_serve.c */
extern atomic_bool is_outdated;
/* Mounts the view and starts the threads that serve its FUSE requests. */
void serve_view(struct view *view);

#endif
