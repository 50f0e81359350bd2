#include "resolver.h"

#include "cleanup.h"
#include "kernel.h"
#include "relay.h"
#include "steering.h"
#include "wire.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/ip.h>
#include <netinet/udp.h>
#include <sched.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/un.h>

enum {
  RESOLVER_ADDRESS = 0x7f00000b,
  RESOLVER_PORT = 53,
  BACKLOG = 64,
  EVENTS_MAX = 16,
  /* The most datagrams that are sent to the node in one write. */
  BATCH = 64,
  MESSAGE_BYTES_MAX = 16384,
  PLACE_BYTES = 8,
  READ_BYTES = 32768,
  /* How often to retry connecting to the agent while queries are waiting. */
  RETRY_MS = 250,
};

enum event_kind { EVENT_QUESTIONS, EVENT_CLIENTS, EVENT_SERVERS, EVENT_NODE, EVENT_RETRY, EVENT_RELAY };

struct resolver {
  int events;
  /*
   * Sockets for the clients' datagrams, for their TCP connections, and for datagrams from servers in the container's
   * network.
   */
  int questions, clients, servers;
  /*
   * A raw socket that replies from port 53, because `questions` is bound to another port while `steering` is in use. -1
   * if `questions` is bound to port 53.
   */
  int answers;
  int steering;
  int retry;
  /* The connection to the node's resolver for datagrams. -1 while closed. The next query opens it. */
  int node;
  struct buffer in, out;
  /* True while queries are left unread in their sockets, because the node's resolver is down or cannot keep up. */
  bool waits;
  /* The number of datagrams forwarded on this connection. */
  uint32_t passed;
  char *path;
  char *asker;
  struct relay relays[RELAYS_MAX];
};

static void watch(const struct resolver *resolver, int command, int fd, uint32_t events, enum event_kind kind) {
  struct epoll_event event = {.events = events, .data.u64 = kind};
  epoll_ctl(resolver->events, command, fd, &event);
}

static void set_waiting(struct resolver *resolver, bool waits) {
  if (resolver->waits == waits) return;
  uint32_t events = waits ? 0 : EPOLLIN;
  resolver->waits = waits;
  watch(resolver, EPOLL_CTL_MOD, resolver->questions, events, EVENT_QUESTIONS);
  watch(resolver, EPOLL_CTL_MOD, resolver->clients, events, EVENT_CLIENTS);
  watch(resolver, EPOLL_CTL_MOD, resolver->servers, events, EVENT_SERVERS);
}

/* Delays queries while the agent restarts, so that clients get a late answer instead of an error. */
static void wait_for_node(struct resolver *resolver) {
  struct itimerspec soon = {.it_value.tv_nsec = RETRY_MS * 1000000L};
  set_waiting(resolver, true);
  timerfd_settime(resolver->retry, 0, &soon, NULL);
}

/* Connects to the node's resolver and sends the first frame. Returns -1 if the resolver is not running. */
static int connect_node(const struct resolver *resolver, enum frame_type first) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  struct buffer head = {0};
  if (strlen(resolver->path) >= sizeof address.sun_path) return -1;
  strcpy(address.sun_path, resolver->path);
  autoclose int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof address) < 0) return -1;
  bool sent = append_frame(&head, first, resolver->asker, strlen(resolver->asker)) &&
              send(fd, head.data, head.end, MSG_NOSIGNAL) == (ssize_t)head.end;
  buffer_free(&head);
  return sent ? keep_descriptor(&fd) : -1;
}

static void leave_node(struct resolver *resolver) {
  close_descriptor(&resolver->node);
  buffer_free(&resolver->in);
  buffer_free(&resolver->out);
  set_waiting(resolver, false);
}

static void write_node(struct resolver *resolver) {
  struct buffer *out = &resolver->out;
  ssize_t sent = send(resolver->node, out->data + out->start, buffer_length(out), MSG_NOSIGNAL);
  if (sent < 0 && errno != EAGAIN && errno != EINTR) return leave_node(resolver);
  if (sent > 0) buffer_consume(out, (size_t)sent);
  bool rest = buffer_length(out) > 0;
  if (!rest) buffer_free(out);
  if (rest == resolver->waits) return;
  set_waiting(resolver, rest);
  watch(resolver, EPOLL_CTL_MOD, resolver->node, rest ? EPOLLIN | EPOLLOUT : EPOLLIN, EVENT_NODE);
}

static bool pass_datagram(struct resolver *resolver, int from, enum frame_type type) {
  uint8_t message[PLACE_BYTES + MESSAGE_BYTES_MAX];
  struct sockaddr_in place = {0};
  socklen_t size = sizeof place;
  ssize_t length =
      recvfrom(from, message + PLACE_BYTES, MESSAGE_BYTES_MAX, MSG_TRUNC, (struct sockaddr *)&place, &size);
  if (length < 0) return false;
  if (length > MESSAGE_BYTES_MAX) return true;
  uint32_t port = place.sin_port;
  memcpy(message, &place.sin_addr, 4);
  memcpy(message + 4, &port, 4);
  resolver->passed++;
  return append_frame(&resolver->out, type, message, PLACE_BYTES + (size_t)length);
}

static void pass_datagrams(struct resolver *resolver, int from, enum frame_type type) {
  if (resolver->node < 0) {
    resolver->node = connect_node(resolver, FRAME_ASKER);
    if (resolver->node < 0) return wait_for_node(resolver);
    resolver->passed = 0;
    watch(resolver, EPOLL_CTL_ADD, resolver->node, EPOLLIN, EVENT_NODE);
  }
  for (int i = 0; i < BATCH && pass_datagram(resolver, from, type); i++) continue;
  if (buffer_length(&resolver->out) > 0) write_node(resolver);
}

/*
 * Sends a reply to a client. With port steering, no socket of ours is bound to port 53, so this builds a whole IP
 * packet with that source port. Loopback needs no checksum.
 */
static void answer(const struct resolver *resolver, const struct sockaddr_in *client, const uint8_t *message,
                   size_t length) {
  struct {
    struct iphdr ip;
    struct udphdr udp;
  } head = {
      .ip = {.version = 4,
             .ihl = 5,
             .ttl = 64,
             .protocol = IPPROTO_UDP,
             .saddr = htonl(RESOLVER_ADDRESS),
             .daddr = client->sin_addr.s_addr},
      .udp = {.source = htons(RESOLVER_PORT),
              .dest = client->sin_port,
              .len = htons((uint16_t)(sizeof head.udp + length))},
  };
  if (resolver->answers < 0) {
    sendto(resolver->questions, message, length, MSG_DONTWAIT, (const struct sockaddr *)client, sizeof *client);
    return;
  }
  struct iovec parts[] = {{&head, sizeof head}, {(void *)(uintptr_t)message, length}};
  struct msghdr packet = {
      .msg_name = (void *)(uintptr_t)client, .msg_namelen = sizeof *client, .msg_iov = parts, .msg_iovlen = 2};
  sendmsg(resolver->answers, &packet, MSG_DONTWAIT);
}

static void handle_frame(const struct resolver *resolver, uint16_t type, const struct reader *payload) {
  struct sockaddr_in place = {.sin_family = AF_INET};
  size_t length = (size_t)(payload->end - payload->at);
  if (length < PLACE_BYTES || length > PLACE_BYTES + MESSAGE_BYTES_MAX) return;
  memcpy(&place.sin_addr, payload->at, 4);
  memcpy(&place.sin_port, payload->at + 4, 2);
  const uint8_t *message = payload->at + PLACE_BYTES;
  length -= PLACE_BYTES;
  if (type == FRAME_ANSWER) answer(resolver, &place, message, length);
  if (type == FRAME_ASK)
    sendto(resolver->servers, message, length, MSG_DONTWAIT, (struct sockaddr *)&place, sizeof place);
}

static void read_node(struct resolver *resolver) {
  struct buffer *in = &resolver->in;
  uint8_t *room = buffer_reserve(in, READ_BYTES);
  ssize_t length = room ? recv(resolver->node, room, READ_BYTES, 0) : 0;
  if (length < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (length <= 0) return leave_node(resolver);
  in->end += (size_t)length;
  for (;;) {
    uint16_t type = 0;
    struct reader payload;
    size_t total = 0;
    enum frame_state state = peek_frame(in, &type, &payload, &total);
    if (state == FRAME_TOO_LONG) return leave_node(resolver);
    if (state == FRAME_PARTIAL) break;
    if (type == FRAME_REST && read_u32(&payload) == resolver->passed) return leave_node(resolver);
    handle_frame(resolver, type, &payload);
    buffer_consume(in, total);
  }
  if (buffer_length(in) == 0) buffer_free(in);
}

static void accept_client(struct resolver *resolver) {
  autoclose int node = connect_node(resolver, FRAME_STREAM_ASKER);
  if (node < 0) return wait_for_node(resolver);
  autoclose int client = accept4(resolver->clients, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
  if (client >= 0) open_relay(resolver->relays, resolver->events, EVENT_RELAY, &client, &node);
}

int resolver_events(const struct resolver *resolver) {
  return resolver->events;
}

void serve_resolver(struct resolver *resolver) {
  struct epoll_event events[EVENTS_MAX];
  int count = epoll_wait(resolver->events, events, EVENTS_MAX, 0);
  for (int i = 0; i < count; i++) {
    uint64_t ticks;
    switch ((enum event_kind)(events[i].data.u64 & 0xff)) {
      case EVENT_QUESTIONS:
        pass_datagrams(resolver, resolver->questions, FRAME_QUESTION);
        break;
      case EVENT_SERVERS:
        pass_datagrams(resolver, resolver->servers, FRAME_HEARD);
        break;
      case EVENT_CLIENTS:
        accept_client(resolver);
        break;
      case EVENT_NODE:
        if (events[i].events & EPOLLOUT && resolver->node >= 0) write_node(resolver);
        if (resolver->node >= 0) read_node(resolver);
        break;
      case EVENT_RETRY:
        if (read(resolver->retry, &ticks, sizeof ticks) > 0) set_waiting(resolver, false);
        break;
      case EVENT_RELAY:
        serve_relay(resolver->relays, resolver->events, &events[i]);
        break;
    }
  }
}

static int make_socket(int type, const struct sockaddr_in *place, struct error *err) {
  static const int yes = 1;
  autoclose int fd = socket(AF_INET, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  /* The address exists only once the container has brought its loopback up, so bind with IP_FREEBIND. */
  if (fd < 0 || setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &yes, sizeof yes) < 0)
    return fail(err, errno, "create the DNS socket");
  if (bind(fd, (const struct sockaddr *)place, sizeof *place) < 0 || (type == SOCK_STREAM && listen(fd, BACKLOG) < 0)) {
    return fail(err, errno, "listen on 127.0.0.11 port %d", ntohs(place->sin_port));
  }
  return keep_descriptor(&fd);
}

static int make_pair(struct resolver *resolver, const struct sockaddr_in *place, struct error *err) {
  close_descriptor(&resolver->questions);
  close_descriptor(&resolver->clients);
  resolver->questions = make_socket(SOCK_DGRAM, place, err);
  if (resolver->questions < 0) return -1;
  resolver->clients = make_socket(SOCK_STREAM, place, err);
  return resolver->clients < 0 ? -1 : 0;
}

/* Binds to port 53 itself only if the kernel cannot steer. The container's programs then cannot use that port. */
static int make_sockets(struct resolver *resolver, struct error *err) {
  struct sockaddr_in any = {.sin_family = AF_INET},
                     place = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(RESOLVER_ADDRESS)};
  resolver->servers = make_socket(SOCK_DGRAM, &any, err);
  if (resolver->servers < 0 || make_pair(resolver, &place, err) < 0) return -1;
  place.sin_port = htons(RESOLVER_PORT);
  resolver->answers = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_RAW);
  if (resolver->answers >= 0) resolver->steering = steer_port(&place, resolver->questions, resolver->clients, err);
  if (resolver->steering >= 0) return 0;
  close_descriptor(&resolver->answers);
  return make_pair(resolver, &place, err);
}

/*
 * Creates the sockets in the network namespace of the process `pidfd`, whose loopback may still be down. Returns NULL
 * on failure.
 */
static struct resolver *open_resolver(int pidfd, struct error *err) {
  struct resolver *resolver = calloc(1, sizeof *resolver);
  autoclose int own = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
  if (!resolver) return fail(err, ENOMEM, "names"), NULL;
  *resolver = (struct resolver){.events = -1,
                                .questions = -1,
                                .clients = -1,
                                .servers = -1,
                                .answers = -1,
                                .steering = -1,
                                .retry = -1,
                                .node = -1};
  if (own < 0 || setns(pidfd, CLONE_NEWNET) < 0) {
    fail(err, errno, "enter the container's network");
    close_resolver(resolver);
    return NULL;
  }
  int made = make_sockets(resolver, err);
  if (setns(own, CLONE_NEWNET) < 0) _exit(EXIT_BEFORE_EXEC);
  if (made == 0) return resolver;
  close_resolver(resolver);
  return NULL;
}

static char *copy_text(const char *text) {
  char *copy = strdup(text);
  if (!copy) abort();
  return copy;
}

static void begin_resolver(struct resolver *resolver, const struct operation *operation) {
  resolver->path = copy_text(operation->resolver.path);
  resolver->asker = copy_text(operation->resolver.asker);
  resolver->events = epoll_create1(EPOLL_CLOEXEC);
  resolver->retry = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
  watch(resolver, EPOLL_CTL_ADD, resolver->questions, EPOLLIN, EVENT_QUESTIONS);
  watch(resolver, EPOLL_CTL_ADD, resolver->clients, EPOLLIN, EVENT_CLIENTS);
  watch(resolver, EPOLL_CTL_ADD, resolver->servers, EPOLLIN, EVENT_SERVERS);
  watch(resolver, EPOLL_CTL_ADD, resolver->retry, EPOLLIN, EVENT_RETRY);
}

int prepare_resolver(const struct plan *plan, int pidfd, struct resolver **resolver, struct error *err) {
  const struct operation *operation = find_operation(plan, OP_RESOLVER);
  if (!operation || *resolver) return 0;
  *resolver = open_resolver(pidfd, err);
  if (!*resolver) return -1;
  begin_resolver(*resolver, operation);
  return 0;
}

void close_resolver(struct resolver *resolver) {
  if (!resolver) return;
  int *descriptors[] = {&resolver->steering, &resolver->questions, &resolver->clients, &resolver->servers,
                        &resolver->answers,  &resolver->retry,     &resolver->node,    &resolver->events};
  for (size_t i = 0; i < sizeof descriptors / sizeof *descriptors; i++) close_descriptor(descriptors[i]);
  close_relays(resolver->relays);
  buffer_free(&resolver->in);
  buffer_free(&resolver->out);
  free(resolver->path);
  free(resolver->asker);
  free(resolver);
}
