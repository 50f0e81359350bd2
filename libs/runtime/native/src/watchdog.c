#include "watchdog.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

int watch_parent(pid_t parent, int limit_s) {
  struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
  char beats[256];
  prctl(PR_SET_NAME, "enxame-watchdog");
  /* Counts waits instead of reading a clock, so that a pause of the whole machine does not look like a hang. */
  for (int silent_s = 0; silent_s < limit_s;) {
    if (poll(&input, 1, 1000) <= 0) silent_s++;
    else if (read(STDIN_FILENO, beats, sizeof beats) > 0) silent_s = 0;
    else return 0;
  }
  if (getppid() != parent) return 0;
  /* The kill comes first, because a blocked log may be the cause of the hang. */
  kill(parent, SIGKILL);
  fprintf(stderr, "killed process %d, which had not responded for %d seconds\n", parent, limit_s);
  return 1;
}
