/* Shared parts of enxame-ports: sources that epoll wakes, and the ports that are kept open. */
#ifndef ENXAME_PORTS_H
#define ENXAME_PORTS_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/socket.h>

/* The mark by which firewall rules recognize packets for a published port. src/kernel/names.ts has the same number. */
enum { LISTENER_MARK = 0x0de00006 };

/* Events are handled one at a time, so that a handler may free any other source. */
struct source {
  int fd;
  /* The events to wait for. If 0, the source is not in the epoll set, and even errors do not wake it. */
  uint32_t events;
  void (*ready)(struct source *source, uint32_t events);
};

/* A listening port on the node's IPv6 addresses, and the target that it forwards to. */
struct port {
  struct source source;
  /* SOCK_STREAM or SOCK_DGRAM. */
  int type;
  struct sockaddr_in6 address;
  union {
    struct sockaddr any;
    struct sockaddr_in ipv4;
    struct sockaddr_in6 ipv6;
  } target;
};

/* Sets the events that a source waits for. A new source waits for none. */
void wait_for(struct source *source, uint32_t events);
void close_source(struct source *source);

/* Returns a socket that is connected or connecting to the port's target, or -1 with errno set. */
int connect_to(const struct port *port);

void accept_link(struct source *source, uint32_t events);

void take_datagram(struct source *source, uint32_t events);
/* Closes flows that have been idle for too long. Call it periodically. */
void end_silent_flows(void);
void end_flows_of(const struct port *port);

/* The command `hold`. Returns the exit code. */
int hold_packets(uint16_t group, uint32_t mark);
/* The command `generation`. Returns the exit code. */
int print_generations(void);
/* The command `echo`. Returns the exit code. */
int send_echoes(const char *host, size_t bytes, uint32_t mark);
/* The command `send`. Returns the exit code. */
int send_input(void);

enum { PACKET_BYTES_MAX = 2048 };
/* Which of its two addresses a packet is routed to. */
enum route { TO_SENDER, TO_RECEIVER };
/* Sends an IP packet, given in hexadecimal digits, through one of two raw sockets. It may be lost, like any packet. */
void send_packet(int ipv4, int ipv6, const char *line, enum route route);

#endif
