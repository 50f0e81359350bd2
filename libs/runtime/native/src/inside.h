/* The new process, from clone to exec. */
#ifndef ENXAME_INSIDE_H
#define ENXAME_INSIDE_H

#include "process.h"

struct inside {
  int channel;
  /*
   * The process's ends of the pipes, or the terminal three times. -1 means a terminal that is created inside, or
   * /dev/null.
   */
  int stdio[3];
  /* The pidfd of the container to enter, or -1 if this process starts a new container. */
  int container;
  /* NULL if the process dies with its parent. */
  const struct detachment *detachment;
  /* NULL in a preforked process. */
  const struct mapped_binds *mapped_binds;
};

/* Never returns. Either execs, or sends the error on the channel and exits. */
void run_inside(const struct plan *plan, struct inside *inside) __attribute__((noreturn));

#endif
