/* rtnetlink without a library: one request, one answer, in the network namespace of the calling process. */
#ifndef ENXAME_NETLINK_H
#define ENXAME_NETLINK_H

#include "plan.h"

#include <sys/types.h>

/*
 * Creates an interface in the network namespace of `pid`: a plugin's device that is moved there, a child of a node's
 * device, or one end of a veth pair. The pair's other end stays here, and either joins a bridge or gets its addresses
 * and the routes to the container. A leftover pair of the same name is replaced.
 */
int make_interface(const struct operation *operation, pid_t pid, struct error *err);
/* Sets the addresses and routes of the container's end. Call it inside the container's network namespace. */
int configure_container_end(const struct operation *operation, struct error *err);
int set_loopback_up(struct error *err);
/* A link that does not exist is not an error. */
void delete_link(const char *name);

#endif
