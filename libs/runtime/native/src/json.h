#ifndef ENXAME_JSON_H
#define ENXAME_JSON_H

#include "wire.h"

/* Returns `length` without the bytes of an incomplete UTF-8 character at the end. */
size_t whole_characters(const uint8_t *text, size_t length);
/* Appends text escaped for a JSON string, without quotes. Invalid UTF-8 becomes U+FFFD, as in Docker's log. */
bool append_json(struct buffer *buffer, const uint8_t *text, size_t length);

#endif
