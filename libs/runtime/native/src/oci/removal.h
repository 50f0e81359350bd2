/* Removes a container and everything that it leaves behind. */
#ifndef ENXAME_OCI_REMOVAL_H
#define ENXAME_OCI_REMOVAL_H

#include "options.h"
#include "record.h"

/* Cleans up after a failed `create`, on a best-effort basis. */
void undo_creation(const char *root, struct record *record);
/* With `force`, kills the container first. Otherwise the container must have stopped. */
int delete_container(const struct options *options, struct record *record, bool force, struct error *err);

#endif
