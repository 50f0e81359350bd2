/*
 * Decompresses the archive, which may be uncompressed, gzip or zstd. The format is detected from the first bytes,
 * because media types are often wrong.
 */
#ifndef ENXAME_EXPAND_H
#define ENXAME_EXPAND_H

#include <stddef.h>

void expand_open(void);
/* Reads up to `room` bytes. Returns 0 at the end of the input. */
size_t expand_read(unsigned char *to, size_t room);

#endif
