#include "clocks.h"

#include "cleanup.h"
#include "kernel.h"
#include "paths.h"
#include "process.h"

#include <errno.h>
#include <sched.h>

int set_clocks_of_children(const struct plan *plan, int *own, struct error *err) {
  const struct operation *clocks = find_operation(plan, OP_TIME_NAMESPACE);
  if (!clocks) return 0;
  *own = open("/proc/self/ns/time", O_RDONLY | O_CLOEXEC);
  if (*own < 0) return fail(err, errno, "open the time namespace");
  if (unshare(CLONE_NEWTIME) < 0) return fail(err, errno, "create a time namespace");
  const char *offsets = clocks->time_namespace.offsets;
  /* Offsets can be set only while no process is in the time namespace. */
  if (!*offsets || write_small_file(AT_FDCWD, "/proc/self/timens_offsets", offsets) == 0) return 0;
  fail(err, errno, "set the clocks to \"%.100s\"", offsets);
  return_to_clocks(*own);
  return -1;
}

void return_to_clocks(int own) {
  if (own >= 0 && setns(own, CLONE_NEWTIME) < 0) _exit(EXIT_BEFORE_EXEC);
}
