/* Copies a directory's content into a new filesystem that will be mounted over it. */
#ifndef ENXAME_COPY_UP_H
#define ENXAME_COPY_UP_H

#include "error.h"

/* `from` and `to` are directory descriptors. Symbolic links are copied, never followed. */
int copy_folder(int from, int to, struct error *err);

#endif
