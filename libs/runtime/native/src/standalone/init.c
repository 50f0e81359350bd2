/* Process 1 of containers that another OCI runtime runs: `docker-init -- PROGRAM [ARGUMENT...]`. */
#include "../supervise.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { EXIT_USAGE = 2, EXIT_NOT_EXECUTABLE = 126, EXIT_NOT_FOUND = 127 };

int main(int argc, char **argv) {
  if (argc < 3 || strcmp(argv[1], "--") != 0) {
    fprintf(stderr, "usage: docker-init -- PROGRAM [ARGUMENT...]\n");
    return EXIT_USAGE;
  }
  sigset_t all, before;
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, &before);
  pid_t program = fork();
  if (program < 0) {
    perror("docker-init: fork");
    return 1;
  }
  if (program == 0) {
    sigprocmask(SIG_SETMASK, &before, NULL);
    execvp(argv[2], argv + 2);
    int code = errno == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE;
    fprintf(stderr, "docker-init: %s: %s\n", argv[2], strerror(errno));
    return code;
  }
  /* Close stdio. Otherwise its readers would see no EOF when the program closes its own copies. */
  for (int descriptor = 0; descriptor <= STDERR_FILENO; descriptor++) close(descriptor);
  /* If the container shares the node's pid namespace, orphans would otherwise go to the node's PID 1. */
  prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
  supervise_program(program, &all);
}
