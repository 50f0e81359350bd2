/* The main loop of a container's init process. */
#ifndef ENXAME_SUPERVISE_H
#define ENXAME_SUPERVISE_H

#include <signal.h>
#include <sys/types.h>

/*
 * Forwards signals to `program`, reaps orphans, and exits with the program's status. `blocked` is the set of all
 * signals, which this process must have blocked.
 */
__attribute__((noreturn)) void supervise_program(pid_t program, const sigset_t *blocked);

#endif
