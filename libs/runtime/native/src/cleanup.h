#ifndef ENXAME_CLEANUP_H
#define ENXAME_CLEANUP_H

#include <stdlib.h>
#include <unistd.h>

static inline void close_descriptor(int *fd) {
  if (*fd >= 0) close(*fd);
  *fd = -1;
}

static inline void free_pointer(void *pointer) {
  free(*(void **)pointer);
}

/* The variable is closed or freed when it goes out of scope, on every path out of the function. */
#define autoclose __attribute__((cleanup(close_descriptor)))
#define autofree __attribute__((cleanup(free_pointer)))

/* Takes a descriptor out of an `autoclose` variable, so that it stays open after the scope ends. */
static inline int keep_descriptor(int *fd) {
  int kept = *fd;
  *fd = -1;
  return kept;
}

#endif
