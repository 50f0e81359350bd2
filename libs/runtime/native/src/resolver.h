/*
 * Serves DNS at 127.0.0.11, port 53, in a container's network namespace, where programs expect it. The shim forwards
 * queries to the node's resolver and stores no names itself, so DNS works again as soon as an agent is running.
 *
 * Frames (see wire.h) on the connection to the node's resolver:
 *
 *   shim                                   node
 *     ASKER -------------------------------> text of the plan, first on the connection
 *     QUESTION + place --------------------> a datagram, and the client it came from
 *     <-------------------- ANSWER + place   to that client
 *     <----------------------- ASK + place   to a server that is reached from the container's network
 *     HEARD + place -----------------------> a datagram from such a server
 *     <----------------------- REST + count  idle: the shim disconnects unless it has sent more than `count` datagrams
 *
 * Each TCP client gets its own connection. It starts with STREAM_ASKER, which has the same text as ASKER. After that,
 * the client's bytes and the replies are relayed unchanged.
 */
#ifndef ENXAME_RESOLVER_H
#define ENXAME_RESOLVER_H

#include "plan.h"

#include <sys/types.h>

struct resolver;

/*
 * Creates `*resolver` if the plan has OP_RESOLVER and there is none yet. `pidfd` is a process in the container's
 * network namespace, whose loopback may still be down.
 */
int prepare_resolver(const struct plan *plan, int pidfd, struct resolver **resolver, struct error *err);
/* Returns a descriptor that is readable when there is something to do. */
int resolver_events(const struct resolver *resolver);
void serve_resolver(struct resolver *resolver);
/* Accepts NULL. */
void close_resolver(struct resolver *resolver);

#endif
