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
 */
#ifndef ENXAME_TRANSFER_H
#define ENXAME_TRANSFER_H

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
  /* `number` is the user in its upper half and the group in its lower half. Also removes all extended attributes. */
  record_owner,
  /* The payload is the attribute's name, a zero byte and its value. */
  record_attribute,
  /* `number` is the mode. The payload is the modification time, as seconds and nanoseconds. */
  record_mode,
  /* `number` is 1 for the last pass. */
  record_pass_end,
};

struct record {
  uint16_t kind, name_bytes;
  uint32_t payload_bytes;
  uint64_t number;
};

enum { payload_bytes_max = 1 << 20 };

int transfer_send(const char *directory);
int transfer_receive(const char *folder);

#endif
