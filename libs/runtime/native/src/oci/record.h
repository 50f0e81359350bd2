/*
 * A container's state between commands: a directory ROOT/ID that holds
 *   plan    the encoded launch plan, which also has everything that later commands need to know
 *   pid     "PID START": the first process and its start time; absent while the container is being created
 *   start   a socket that the first process listens on until the container is started
 */
#ifndef ENXAME_OCI_RECORD_H
#define ENXAME_OCI_RECORD_H

#include "../plan.h"

#include <sys/types.h>

enum status { STATUS_CREATING, STATUS_CREATED, STATUS_RUNNING, STATUS_PAUSED, STATUS_STOPPED };

struct record {
  char *id;
  int folder;
  struct buffer bytes;
  struct plan plan;
  /* The pid of the container's first process. 0 while the container is being created. */
  pid_t pid;
  unsigned long long born;
};

extern const char *const status_names[];

int check_id(const char *id, struct error *err);
/* Creates the container's directory. Fails if it exists. */
int make_record(const char *root, const char *id, struct record *record, struct error *err);
/* Takes ownership of the plan's bytes, and writes them. */
int write_plan(struct record *record, struct buffer *bytes, struct error *err);
int write_pid(struct record *record, pid_t pid, struct error *err);
int load_record(const char *root, const char *id, struct record *record, struct error *err);
enum status status_of(const struct record *record);
/* pidfd of the container's first process, or -1 when it has ended. */
int open_first_process(const struct record *record);
/* Removes ROOT/ID and its contents. */
int remove_record(const char *root, struct record *record, struct error *err);
void close_record(struct record *record);

/*
 * Sets the address of the `start` socket. The directory's path may be too long to be used in a socket address directly.
 */
struct sockaddr_un;
void set_start_address(const struct record *record, struct sockaddr_un *address);

#endif
