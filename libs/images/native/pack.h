/*
 * Writes a directory tree to stdout as a tar stream. The same tree always yields the same bytes (sorted names, whole
 * seconds, no user names). Sockets are skipped, because a layer cannot hold them.
 */
#ifndef ENXAME_PACK_H
#define ENXAME_PACK_H

#include "unpack.h"

#include <sys/stat.h>

/* output.c: stdout, buffered. */
void output_write(const void *bytes, size_t length);
/* Copies `length` bytes of `fd`. If the file has shrunk meanwhile, the rest is padded with zeros. */
void output_file(int fd, int64_t length, const char *name);
void output_zeros(size_t length);
void output_flush(void);

struct member {
  /* As in `struct entry`. */
  char type;
  const char *name;
  const char *link;
  const struct stat *status;
  /* Bytes that follow the header. */
  int64_t size;
  struct xattr xattrs[xattrs_max];
  int xattr_count;
};

/* member.c: writes a member's header, preceded by an extended header if the ustar format is not enough. */
void member_write(const struct member *member);
/* Reads those extended attributes of the file that belong in a layer. They stay valid until the next call. */
void member_read_xattrs(struct member *member, int fd);

/* merged.c */
/* Opens the layers, topmost first, as the one tree that a container sees. Read-only. */
int merged_open(char **layers, int count);
/*
 * Resolves `path` inside the tree, following every link but never leaving the tree, and writes the result to `resolved`
 * without a leading slash. Returns 0, or -1 if any component is missing, including the last. In that case `resolved` is
 * the path as if that component existed.
 */
int merged_resolve(int root, const char *path, char resolved[path_bytes_max]);

/* pack.c */
/*
 * Packs an overlay's upper directory as a layer: device 0:0 and the opaque attribute become whiteouts. `places` are
 * mount points, and are skipped if they are empty.
 */
int pack_layer(const char *folder, char **places, int place_count);
/* Packs one path of the merged layers: a file under its own name, or the contents of a directory. */
int pack_tree(char **layers, int count, const char *path);

/* lookup.c: prints what each path resolves to, and the metadata of its components. */
int lookup_paths(char **layers, int count, char **paths, int path_count);

#endif
