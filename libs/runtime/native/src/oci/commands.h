/* Commands of enxame-runtime. They return the exit code, or -1 with the error. */
#ifndef ENXAME_OCI_COMMANDS_H
#define ENXAME_OCI_COMMANDS_H

#include "options.h"

int create_command(struct options *options, struct error *err);
int run_command(struct options *options, struct error *err);
int start_command(struct options *options, struct error *err);
int exec_command(struct options *options, struct error *err);
int kill_command(struct options *options, struct error *err);
int delete_command(struct options *options, struct error *err);
int state_command(struct options *options, struct error *err);
int list_command(struct options *options, struct error *err);
int ps_command(struct options *options, struct error *err);
int pause_command(struct options *options, struct error *err);
int resume_command(struct options *options, struct error *err);

/*
 * Returns the container ID, which is the first operand of most commands. Returns NULL with an error if it is missing.
 */
const char *container_operand(const struct options *options, struct error *err);
/* Writes the pid and renames the file into place, so that a reader never sees a partial file. */
int write_pid_file(const char *path, pid_t pid, struct error *err);

#endif
