/* Exit record of a container: the file that outlives its shim. */
#ifndef ENXAME_EXIT_RECORD_H
#define ENXAME_EXIT_RECORD_H

#include <stdbool.h>
#include <stdint.h>

struct exit_record {
  int32_t exit_code;
  /* 0 if no signal killed the process. */
  int32_t signal;
  bool oom_killed;
  int64_t finished_ms;
  /* "" unless the program never ran. */
  char error[512];
};

/* Atomically writes the record as the JSON form of `ContainerExit`. Returns -1 with errno on failure. */
int write_exit_record(const char *path, const struct exit_record *record);

#endif
