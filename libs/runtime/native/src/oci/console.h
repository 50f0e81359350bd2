/* Passes terminals to another program, and waits for foreground processes. */
#ifndef ENXAME_OCI_CONSOLE_H
#define ENXAME_OCI_CONSOLE_H

#include "../process.h"

/* Sends the terminal's master to the console socket with SCM_RIGHTS. */
int send_console(const char *socket_path, int master, struct error *err);

/* Call this before starting the process. From then on, signals are held for wait_for() to forward. */
void hold_signals(void);
/*
 * Copies between this terminal and the process's terminal, if it has one, until the process exits. Returns its exit
 * code as a shell reports it.
 */
int wait_for(struct process *process);

#endif
