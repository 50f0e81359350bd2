/* Steers the packets for one port of a network namespace to sockets that are bound to another port. */
#ifndef ENXAME_STEERING_H
#define ENXAME_STEERING_H

#include "error.h"

#include <netinet/in.h>

/*
 * In the caller's network namespace, steers the traffic for `place` to these sockets. The port stays free for programs
 * that bind it on all addresses, as DNS servers do. Lasts while the returned descriptor is open. Returns -1 if the
 * kernel or node does not support such BPF programs (Linux before 5.9).
 */
int steer_port(const struct sockaddr_in *place, int datagrams, int listener, struct error *err);

#endif
