/* Shared parts of enxame-ports: sources that epoll wakes, and the ports that are kept open. */
#ifndef ENXAME_PORTS_H
#define ENXAME_PORTS_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/socket.h>

/* The mark by which firewalls know packets for a published port (src/kernel/names.ts has the same number). */
enum { LISTENER_MARK = 0x0de00006 };

/* Sources are woken one at a time, so that each may free any other. */
struct source {
  int fd;
  /* Events that wake the source. 0: it is not in the set, and errors do not wake it either. */
  uint32_t events;
  void (*ready)(struct source *source, uint32_t events);
};

/* A port of the node's IPv6 addresses, and where it leads. */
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

/* Sources begin with nothing to wait for. */
void wait_for(struct source *source, uint32_t events);
void close_source(struct source *source);

/* Returns a socket of the target's kind, connected or on the way. -1: errno. */
int connect_to(const struct port *port);

void accept_link(struct source *source, uint32_t events);

void take_datagram(struct source *source, uint32_t events);
/* Ends flows that were silent for long. To be called now and then. */
void end_silent_flows(void);
void end_flows_of(const struct port *port);

/* The command `hold`. Returns the exit code. */
int hold_packets(uint16_t group, uint32_t mark);
/* The command `generation`. Returns the exit code. */
int print_generations(void);
/* The command `echo`. Returns the exit code. */
int send_echoes(const char *host, size_t bytes, uint32_t mark);

#endif
