/*
 * Relays between two stream sockets. Data that one end has not accepted yet stays in the kernel buffer of the socket
 * that it came from, so a relay needs no memory of its own, and a slow end slows the other down.
 */
#ifndef ENXAME_RELAY_H
#define ENXAME_RELAY_H

#include <stdbool.h>
#include <sys/epoll.h>

enum { RELAYS_MAX = 64 };

struct relay {
  /* Unused while `open` is false. */
  int ends[2];
  bool open;
  /* Indexed by the source end. `blocked`: the other end has no room. `ended`: the source has reached EOF. */
  bool blocked[2], ended[2];
};

/*
 * Takes ownership of both descriptors, unless there are too many relays. Events carry `kind` in the low byte of their
 * data.
 */
void open_relay(struct relay relays[RELAYS_MAX], int events, int kind, int *first, int *second);
void serve_relay(struct relay relays[RELAYS_MAX], int events, const struct epoll_event *event);
void close_relays(struct relay relays[RELAYS_MAX]);

#endif
