#ifndef ENXAME_DATAGRAMS_H
#define ENXAME_DATAGRAMS_H

/*
 * Relays messages to datagram sockets such as /dev/log, which Node.js cannot write to. Each message arrives on stdin:
 *
 *   0             4                8
 *   | path length | message length | path | message          numbers are little endian
 *
 * The reply on stdout is one byte: 0, or the errno of the failure. Returns when stdin ends.
 */
int relay_datagrams(void);

#endif
