/* Removes a container's files from the node's disk, in a separate process. */
#ifndef ENXAME_REMOVAL_H
#define ENXAME_REMOVAL_H

#include "error.h"
#include "wire.h"

/* Removes the directory and its contents. A missing directory is not an error. */
int remove_tree(const char *path, struct error *err);
/* Executes a REMOVE frame and sends the reply frame to `result`. Never returns. */
void run_removal(struct reader *payload, uint32_t request, int result) __attribute__((noreturn));

#endif
