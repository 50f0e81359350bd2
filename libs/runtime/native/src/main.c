#include "answers.h"
#include "datagrams.h"
#include "fence.h"
#include "freeze.h"
#include "kernel.h"
#include "launcher.h"
#include "paths.h"
#include "sealed.h"
#include "title.h"
#include "watchdog.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The agent tries again after EXIT_LOCKED. */
enum { EXIT_USAGE = 2, EXIT_LOCKED = 75 };

/*
 * Moves the launcher into cgroups that its children then inherit, so that they need not join them. A failure is not
 * fatal, because it must not keep containers from starting.
 */
static void join_homes(char **homes) {
  for (char **home = homes; *home; home++) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/cgroup.procs", *home);
    if (write_small_file(AT_FDCWD, path, "0") < 0)
      fprintf(stderr, "enxame-launcher: join %s: %s\n", *home, strerror(errno));
  }
}

int main(int argc, char **argv) {
  struct error error = {0};
  if (argc == 2 && strcmp(argv[1], "--datagrams") == 0) {
    if (relay_datagrams() == 0) return 0;
    perror("enxame-launcher: datagrams");
    return 1;
  }
  if (argc >= 8 && argc % 2 == 0 && strcmp(argv[1], "--freeze") == 0) return freeze_cgroups(argc - 2, argv + 2);
  if (argc >= 6 && strcmp(argv[1], "--fence") == 0) return fence_cgroup(argv + 2);
  if (argc == 4 && strcmp(argv[1], "--watchdog") == 0) return watch_parent(atoi(argv[2]), atoi(argv[3]));
  if (argc < 3) {
    fprintf(stderr, "usage: enxame-launcher SOCKET BUILD [CGROUP...]\n       enxame-launcher --datagrams\n");
    return EXIT_USAGE;
  }
  if (fill_stdio() == 0 && become_sealed(argv, &error) == 0) {
    sys_close_range(3, ~0U, 0);
    join_homes(argv + 3);
    char *socket_path = strdup(argv[1]), *build = strdup(argv[2]);
    init_title(argc, argv);
    set_title("enxame-launcher", socket_path ? socket_path : "");
    if (chdir("/") == 0 && socket_path && build && run_launcher(socket_path, build, &error) == 0) return 0;
  }
  char words[512];
  describe_error(&error, words, sizeof words);
  fprintf(stderr, "enxame-launcher: %s\n", words);
  return error.code == EWOULDBLOCK ? EXIT_LOCKED : 1;
}
