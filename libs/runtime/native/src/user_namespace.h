/*
 * A process in its own user namespace has no privileges on the node. It cannot read root-only files, create a device,
 * remap a layer's IDs or raise a limit. Its parent executes such operations for it, in the process's mount namespace
 * and with the IDs of the container's root, so that everything created there belongs to the container. Both walk
 * through the same plan. When the process reaches the first of several consecutive such operations (a run), it asks the
 * parent, which executes the whole run.
 */
#ifndef ENXAME_USER_NAMESPACE_H
#define ENXAME_USER_NAMESPACE_H

#include "process_parts.h"

#include <linux/sched.h>

/* State of the parent while it sets up a new process. */
struct assistance {
  const struct plan *plan;
  const struct process *process;
  const struct ends *ends;
  /* The index of the next operation. */
  uint32_t next;
  /* The container's root, once it is mounted; else -1. */
  int root;
  /* The user namespace for the ID-mapped mounts of layers and volumes. -1 if there is none. */
  int disk_ids;
  /* Ids of the container's root on the node. */
  uid_t uid;
  gid_t gid;
};

void end_assistance(struct assistance *assistance);
#define autoassistance __attribute__((cleanup(end_assistance)))

bool has_user_namespace(const struct plan *plan);
/*
 * Returns the end of the run of operations that the parent executes from `index` on, or `index` if no run starts there.
 */
uint32_t end_of_assisted(const struct plan *plan, uint32_t index);
/* Executes the next run of operations, and sends ASSISTED. */
int assist(struct assistance *assistance, struct error *err);

/*
 * Opens the user namespace that show_with_ids needs for ID-mapped mounts, before the process exists. `*ids` is its
 * descriptor, or -1 if the plan has no ID maps.
 */
int open_disk_ids(const struct plan *plan, int *ids, struct error *err);
/* Finds the ids of the container's root on the node. */
void root_of_plan(const struct plan *plan, uid_t *uid, gid_t *gid);
/* Changes the owner of a process's pipes and terminals, so that it can open them by name. */
int give_ends(const struct ends *ends, uid_t uid, gid_t gid, struct error *err);

/* Writes the id maps. Does nothing for a process that has joined another's user namespace. */
int map_ids(const struct plan *plan, pid_t pid, struct error *err);
/*
 * Creates a child of the caller in the user namespace `user` and, unless `pid` is -1, in that pid namespace. The
 * child's new namespaces are owned by that user namespace. The caller's namespaces do not change.
 */
pid_t clone_in_user_namespace(int user, int pid, const struct clone_args *arguments, int *pidfd, struct error *err);

#endif
