/* Relays UDP. Each client gets its own socket to the server, so that replies can be routed back to that client. */
#include "ports.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { DATAGRAM_BYTES = 65536, FLOWS_MAX = 4096, SILENT_SECONDS_MAX = 90, LOOK_SECONDS = 10 };

struct flow {
  struct source source;
  struct flow *next;
  const struct port *port;
  struct sockaddr_in6 client;
  /* The node address that the client sent to, which replies must come from. */
  struct in6_pktinfo place;
  time_t last;
};

/* Newest first. */
static struct flow *flows;
static int flow_count;

union control {
  struct cmsghdr header;
  uint8_t bytes[CMSG_SPACE(sizeof(struct in6_pktinfo))];
};

static time_t now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec;
}

static void end_flow(struct flow **at) {
  struct flow *flow = *at;
  *at = flow->next;
  flow_count--;
  close_source(&flow->source);
  free(flow);
}

void end_silent_flows(void) {
  static time_t looked;
  time_t time = now();
  if (time - looked < LOOK_SECONDS) return;
  looked = time;
  for (struct flow **at = &flows; *at;) {
    if (time - (*at)->last > SILENT_SECONDS_MAX) end_flow(at);
    else at = &(*at)->next;
  }
}

void end_flows_of(const struct port *port) {
  for (struct flow **at = &flows; *at;) {
    if ((*at)->port == port) end_flow(at);
    else at = &(*at)->next;
  }
}

/* Relays a reply. If no server listens, the socket reports an error, which is not passed on to the UDP client. */
static void flow_ready(struct source *source, uint32_t events) {
  static uint8_t data[DATAGRAM_BYTES];
  (void)events;
  struct flow *flow = (struct flow *)source;
  ssize_t length = recv(source->fd, data, sizeof data, MSG_DONTWAIT);
  if (length < 0) return;
  union control control = {.bytes = {0}};
  struct iovec vector = {data, (size_t)length};
  struct msghdr message = {.msg_name = &flow->client,
                           .msg_namelen = sizeof flow->client,
                           .msg_iov = &vector,
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = sizeof control};
  control.header = (struct cmsghdr){CMSG_LEN(sizeof flow->place), IPPROTO_IPV6, IPV6_PKTINFO};
  memcpy(CMSG_DATA(&control.header), &flow->place, sizeof flow->place);
  sendmsg(flow->port->source.fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
  flow->last = now();
}

static struct flow *find_flow(const struct port *port, const struct sockaddr_in6 *client,
                              const struct in6_pktinfo *place) {
  for (struct flow *flow = flows; flow; flow = flow->next) {
    if (flow->port == port && flow->client.sin6_port == client->sin6_port &&
        flow->client.sin6_scope_id == client->sin6_scope_id &&
        memcmp(&flow->client.sin6_addr, &client->sin6_addr, sizeof client->sin6_addr) == 0 &&
        memcmp(&flow->place.ipi6_addr, &place->ipi6_addr, sizeof place->ipi6_addr) == 0)
      return flow;
  }
  return NULL;
}

static struct flow *make_flow(const struct port *port, const struct sockaddr_in6 *client,
                              const struct in6_pktinfo *place) {
  if (flow_count == FLOWS_MAX) {
    struct flow **oldest = &flows;
    for (struct flow **at = &flows; *at; at = &(*at)->next) {
      if ((*at)->last < (*oldest)->last) oldest = at;
    }
    end_flow(oldest);
  }
  int fd = connect_to(port);
  struct flow *flow = fd < 0 ? NULL : calloc(1, sizeof *flow);
  if (!flow) {
    if (fd >= 0) close_source(&(struct source){.fd = fd});
    return NULL;
  }
  *flow = (struct flow){
      .source = {.fd = fd, .ready = flow_ready}, .next = flows, .port = port, .client = *client, .place = *place};
  flows = flow;
  flow_count++;
  wait_for(&flow->source, EPOLLIN);
  return flow;
}

void take_datagram(struct source *source, uint32_t events) {
  static uint8_t data[DATAGRAM_BYTES];
  (void)events;
  union control control;
  struct sockaddr_in6 client;
  struct iovec vector = {data, sizeof data};
  struct msghdr message = {.msg_name = &client,
                           .msg_namelen = sizeof client,
                           .msg_iov = &vector,
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = sizeof control};
  ssize_t length = recvmsg(source->fd, &message, MSG_DONTWAIT);
  if (length < 0) return;
  struct in6_pktinfo place = {0};
  for (struct cmsghdr *part = CMSG_FIRSTHDR(&message); part; part = CMSG_NXTHDR(&message, part)) {
    if (part->cmsg_level == IPPROTO_IPV6 && part->cmsg_type == IPV6_PKTINFO)
      memcpy(&place, CMSG_DATA(part), sizeof place);
  }
  const struct port *port = (const struct port *)source;
  struct flow *flow = find_flow(port, &client, &place);
  if (!flow) flow = make_flow(port, &client, &place);
  if (!flow) return;
  flow->last = now();
  send(flow->source.fd, data, (size_t)length, MSG_DONTWAIT | MSG_NOSIGNAL);
}
