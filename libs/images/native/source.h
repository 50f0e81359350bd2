/*
 * The source of the archive's bytes: stdin, or a file that another process is still writing. Such a file is descriptor
 * 3. Each byte on stdin then signals that the file has grown, and a final `.` that it is complete. If stdin ends
 * without the `.`, the download has failed.
 */
#ifndef ENXAME_SOURCE_H
#define ENXAME_SOURCE_H

#include <stddef.h>

void source_grows(void);
/* Reads up to `room` bytes. Returns 0 at the end of the input. */
size_t source_read(void *to, size_t room);

#endif
