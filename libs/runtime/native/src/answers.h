/*
 * Reply frames. The launcher's replies start with the number of the `request`. A shim's replies (`request` is NULL) do
 * not.
 */
#ifndef ENXAME_ANSWERS_H
#define ENXAME_ANSWERS_H

#include "exit_record.h"
#include "process.h"

bool answer_started(struct buffer *out, const uint32_t *request, pid_t pid, int64_t started_ms);
bool answer_failed(struct buffer *out, const uint32_t *request, const struct error *error);
bool answer_exit(struct buffer *out, const struct exit_record *record);
/* Formats the failed step and its reason as one line. */
void describe_error(const struct error *error, char *text, size_t size);

#endif
