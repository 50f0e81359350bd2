/*
 * Copies a directory that is in use to another machine, in several passes:
 *
 *   enxame-unpack send DIRECTORY   writes one pass to stdout, and another for each byte on stdin; `l` asks for the last one
 *   enxame-unpack receive FOLDER   applies stdin to FOLDER/_data, and prints a line whenever a pass is on the disk
 *
 * The sender remembers what it has sent, so a later pass carries only the differences and the receiver never answers. The copy
 * equals the source if nothing writes to the source during the last pass.
 *
 * The stream is a series of records: `struct record`, a name, and a payload. Names are entries of the current directory. Large
 * files and files with several names also have a number, under which the receiver keeps a link until the end: so a renamed file
 * is not sent again. Nodes of different versions exchange this stream, so it must not change.
 *
 * A standby is a copy of several directories that is brought up to date again and again:
 *
 *   enxame-unpack describe FOLDER   writes the names and hashes of FOLDER/_data to stdout
 *   enxame-unpack follow RESERVE SCRATCH NAME DIRECTORY [NAME DIRECTORY]...
 *   enxame-unpack apply FOLDER      applies one round from stdin to FOLDER/_data, and syncs it
 *   enxame-unpack outline FOLDER    prints a hash of the names, owners, modes, sizes and times in FOLDER/_data,
 *                                   and another for the numbered links
 *
 * `follow` first reads a description from stdin, so it sends only what that copy lacks. It then makes one pass for each byte
 * on stdin: `l` while the writers are live, and `f` while they are frozen, which ends a round. After each pass it prints on
 * descriptor 3 how many bytes it has produced in all. A frozen pass goes to a file in SCRATCH first, so that the pause does not
 * wait for the network. What it has sent is in a file there too, so its memory does not grow with the trees. Once only RESERVE
 * bytes are free, it sends directly and uses memory instead, because a node whose disk fills up needs its standby most.
 *
 * A round that was partly applied can be applied again from its start, so a stored round serves as a journal.
 */
#ifndef ENXAME_TRANSFER_H
#define ENXAME_TRANSFER_H

#include <stddef.h>
#include <stdint.h>

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "records are little-endian");

enum record_kind {
  /* Creates the directory if it is missing, and makes it the current one. */
  record_enter = 1,
  record_leave,
  record_remove,
  /* Gives the file `number` this name. The first link creates the file. */
  record_link,
  record_forget,
  /* Creates the file if it is missing, and sets its size to `number`. */
  record_open,
  /* Writes the payload to the open file, at the offset `number`. */
  record_data,
  record_symlink,
  /* A pipe or device of the type `number`. The payload is the device number. */
  record_special,
  /*
   * `number` is the user in its upper half and the group in its lower half. Also removes all extended attributes except
   * the SELinux label.
   */
  record_owner,
  /* The payload is the attribute's name, a zero byte and its value. */
  record_attribute,
  /* `number` is the mode. The payload is the modification time, as seconds and nanoseconds. */
  record_mode,
  /* `number` is 1 for the last pass. */
  record_pass_end,
  /* Only for a standby. Gives the number to the file that has this name, if no file has the number yet. */
  record_adopt,
  /* Only in a description. The payload is the key of the hashes. */
  record_key,
  /* Only in a description. The payload has the hashes of the open file, from the offset `number` on. */
  record_hashes,
};

struct record {
  uint16_t kind, name_bytes;
  uint32_t payload_bytes;
  uint64_t number;
};

enum { payload_bytes_max = 1 << 20 };

int transfer_send(const char *directory);
int transfer_receive(const char *folder);
int transfer_describe(const char *folder);
int transfer_outline(const char *folder);
/* Clears the immutable and append-only flags in a volume that becomes a standby, because rounds must change its files. */
int transfer_unlock(const char *folder);
int transfer_follow(int argc, char **argv);
int transfer_apply(const char *folder);

/* transfer_receive.c: the record that was last read from stdin. Its name and its payload end with a zero byte. */
struct received {
  struct record record;
  const char *name, *payload;
};
struct received receive_record(void);

/* transfer_memory.c */
void keep_memory_in(int folder);
/* Returns zeroed memory. */
void *take_memory(size_t bytes);
void return_memory(void *memory, size_t bytes);

/* A hash table. `struct hashed` is the first field of whatever it holds. */
struct hashed {
  struct hashed *next;
  uint64_t hash;
};
struct table {
  struct hashed **buckets;
  size_t size, count;
};
/* The start of the list that has every member with this hash. */
struct hashed *table_first(const struct table *table, uint64_t hash);
void table_add(struct table *table, struct hashed *member);
void table_remove(struct table *table, struct hashed *member);

#endif
