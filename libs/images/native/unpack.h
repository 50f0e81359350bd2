/*
 * enxame-unpack: unpacks one image layer (a tar stream on stdin) into a directory, in the format of overlayfs.
 *
 *   enxame-unpack layer FOLDER BYTES   reads a tar of at most BYTES plain bytes, perhaps compressed by gzip or zstd,
 *                                      from stdin into FOLDER/fs; FOLDER/trash is scratch space
 *   enxame-unpack growing FOLDER BYTES  the same, from a file that is still being written: see source.h
 *   enxame-unpack volume FOLDER BYTES  like `layer`, for a volume; prints `root` if the archive describes its top directory
 *   enxame-unpack send|receive FOLDER  copies a directory that is in use to another machine: see transfer.h
 *   enxame-unpack remove FOLDER   removes a directory, however deep its tree is
 *   enxame-unpack sync FOLDER     waits until everything on its file system is on the disk
 *   enxame-unpack pack FOLDER     writes the upper directory of an overlay as a layer to stdout
 *   enxame-unpack tree LAYER... -- PATH      writes what a container would see at PATH as a tar to stdout
 *   enxame-unpack lookup LAYER... -- PATH... resolves paths as a container would
 *   enxame-unpack mirror|measure ...         copies volumes for snapshots: see mirror.h
 *   enxame-unpack view|unmount|clock ...     shows snapshots of volumes without copying all files: see view.h
 *
 * The archive is untrusted. Whatever it contains, nothing outside FOLDER can be reached:
 *   - the program is confined by chroot to FOLDER/fs before it reads the first byte;
 *   - an entry's directory is opened by openat2(RESOLVE_IN_ROOT), and the entry is created by *at() calls that do
 *     not follow links and that fail if the name exists (O_EXCL, mknodat, symlinkat, linkat);
 *   - extended attributes that overlayfs reads are set only by this program, never taken from the archive.
 *
 * Output of `layer`: on success one line `ENTRIES BYTES SHA256`, the digest of the plain tar. On failure one sentence on stderr and one of the exit codes below.
 */
#ifndef ENXAME_UNPACK_H
#define ENXAME_UNPACK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdnoreturn.h>
#include <sys/types.h>
#include <time.h>

enum {
  exit_bad_archive = 1,
  exit_usage = 2,
  /* The disk is full, or a quota is reached. */
  exit_no_space = 3,
  exit_system = 4,
  /* This machine or this tree cannot have a view. */
  exit_no_view = 5,

  block_bytes = 512,
  path_bytes_max = 4096,
  /* Go's archive/tar has the same limit for pax and GNU long name headers. */
  special_bytes_max = 1 << 20,
  xattrs_max = 128,
  sparse_chunks_max = 1 << 16,
  entries_max = 4 * 1000 * 1000,
  /* Content is written in pieces. A piece of at least this size becomes a hole if it is all zeros. */
  hole_bytes_min = 4096,
  /* The memory limit for directory times, which are recorded and then set at the end. */
  remembered_bytes_max = 256 << 20,
};

/* The archive holds a volume: it has no whiteouts, may have ACLs, and must have its end marker. */
extern bool is_volume;

/* Exits because the archive is invalid. */
noreturn void fail_archive(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Exits because a system call failed, and appends the text of errno. */
noreturn void fail_system(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* input.c: stdin, decompressed, by a thread that reads ahead. */
/* `bytes_max` limits the decompressed size, because a small compressed file could otherwise fill any disk. */
void input_open(int64_t bytes_max);
/* Reads exactly `length` bytes. Returns false if the input has already ended, and fails if it ends partway. */
bool input_read(void *to, size_t length);
/* Reads up to `length` bytes, fewer only at the end of the input. */
size_t input_read_some(void *to, size_t length);
void input_skip(int64_t length);
/*
 * Writes the next `length` bytes to `fd`, seeking over pieces that are all zeros. Returns true if the data ends in such
 * a hole, so that the caller must set the file's size.
 */
bool input_copy(int fd, int64_t length, const char *name);
/*
 * Reads the rest of the input, because the digest covers all of it. Writes the SHA-256 to `digest` as 64 hexadecimal
 * digits.
 */
void input_finish(char digest[65]);

struct xattr {
  const char *name;
  const char *value;
  size_t length;
};

struct sparse_chunk {
  int64_t offset, length;
};

/* One member of the archive, with every extension applied. */
struct entry {
  /* '0' file, '1' hard link, '2' symbolic link, '3' character device, '4' block device, '5' directory, '6' FIFO. */
  char type;
  /* Relative, without `.` and `..`; empty for the root itself. */
  char name[path_bytes_max];
  char link[path_bytes_max];
  mode_t mode;
  uid_t uid;
  gid_t gid;
  struct timespec mtime;
  unsigned major, minor;
  /* Bytes of content in the archive. */
  int64_t size;
  struct xattr xattrs[xattrs_max];
  int xattr_count;
  /* A sparse file is `real_size` long and has content in its chunks only. */
  bool sparse;
  int64_t real_size;
  struct sparse_chunk *chunks;
  int chunk_count;
};

/*
 * tar.c: reads the next member, or returns false at the end. Consume its content with tar_write_content() or
 * tar_skip_content().
 */
bool tar_next(struct entry *entry);
void tar_write_content(struct entry *entry, int fd);
void tar_skip_content(struct entry *entry);
/* Makes a path relative and free of `.`, `..` and double slashes. Fails when it leaves the root. */
void tar_clean_path(char *path);

/* pax.c: the fields of the extended header that precedes a member. */
struct pax {
  char *data;
  size_t length;
  const char *path, *linkpath;
  int64_t size, uid, gid;
  bool has_size, has_uid, has_gid, has_mtime;
  struct timespec mtime;
  struct xattr xattrs[xattrs_max];
  int xattr_count;
  const char *sparse_name, *sparse_map;
  int64_t sparse_real_size;
  int sparse_major, sparse_minor;
  bool is_sparse;
  struct sparse_chunk *chunks;
  int chunk_count;
  int64_t pending_offset;
};
void pax_parse(struct pax *pax, char *data, size_t length);
void pax_clear(struct pax *pax);
/* Appends to a chunk list. Fails if chunks overlap, are out of order or are too many. */
void sparse_add(struct sparse_chunk **chunks, int *count, int64_t offset, int64_t length);
int64_t parse_decimal(const char *text, const char *end, const char *what);

/* tree.c: writes entries into the target directory. */
void tree_open(const char *folder);
void tree_write(struct entry *entry);
/* Sets the directories' times and empties the trash. */
void tree_finish(void);

/* remove.c */
/* Empties the directory `trash`, using constant memory and few descriptors at any depth. */
void empty_folder(int trash);
int remove_folder(const char *path);

#endif
