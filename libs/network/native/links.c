/* Relays TCP between two connections. Each side is shut down for writing when the other has finished sending. */
#include "ports.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/timerfd.h>
#include <unistd.h>

enum { READ_BYTES = 65536 };
/* A refused connection is retried, because the container's program may have only just started. */
enum { TRIES_MAX = 25, PAUSE_NANOSECONDS = 20000000 };

struct end {
  struct source source;
  struct end *other;
  /* Bytes not yet written to this end. The other end is not read until they are. */
  uint8_t *rest;
  size_t rest_start;
  size_t rest_end;
  bool connecting;
  /* `ended`: this end has sent its last byte. `told`: it has been sent a FIN, because the other end has finished. */
  bool ended;
  bool told;
};

struct link {
  struct end client;
  struct end server;
  /* A copy of the port, which has the server's address, because the original may be closed meanwhile. */
  struct port port;
  int tries;
};

/* If `broken`, resets both connections, so that neither end mistakes a truncated stream for a complete one. */
static void close_link(struct end *end, bool broken) {
  struct end *ends[] = {end, end->other};
  struct link *link = (struct link *)(end < end->other ? end : end->other);
  for (int i = 0; i < 2; i++) {
    struct linger at_once = {.l_onoff = 1, .l_linger = 0};
    if (broken) setsockopt(ends[i]->source.fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    close_source(&ends[i]->source);
    free(ends[i]->rest);
  }
  free(link);
}

/* Returns false if the connection is broken. */
static bool write_rest(struct end *end) {
  while (end->rest) {
    ssize_t sent = send(end->source.fd, end->rest + end->rest_start, end->rest_end - end->rest_start, MSG_NOSIGNAL);
    if (sent < 0) return errno == EAGAIN || errno == EINTR;
    end->rest_start += (size_t)sent;
    if (end->rest_start < end->rest_end) continue;
    free(end->rest);
    end->rest = NULL;
  }
  return true;
}

static bool pass_on(struct end *to, const uint8_t *data, size_t length) {
  ssize_t sent = send(to->source.fd, data, length, MSG_NOSIGNAL);
  if (sent < 0 && errno != EAGAIN && errno != EINTR) return false;
  size_t done = sent < 0 ? 0 : (size_t)sent;
  if (done == length) return true;
  to->rest = malloc(length - done);
  if (!to->rest) return false;
  memcpy(to->rest, data + done, length - done);
  to->rest_start = 0;
  to->rest_end = length - done;
  return true;
}

static bool read_end(struct end *end) {
  static uint8_t data[READ_BYTES];
  ssize_t length = recv(end->source.fd, data, sizeof data, 0);
  if (length < 0) return errno == EAGAIN || errno == EINTR;
  if (length > 0) return pass_on(end->other, data, (size_t)length);
  end->ended = true;
  return true;
}

/* Updates the events that this end waits for, and forwards its end of stream. */
static void settle(struct end *end) {
  struct end *other = end->other;
  uint32_t events = 0;
  if (end->connecting || end->rest) events |= EPOLLOUT;
  if (!end->connecting && !other->connecting && !end->ended && !other->rest) events |= EPOLLIN;
  wait_for(&end->source, events);
  if (!end->ended || other->rest || other->told) return;
  shutdown(other->source.fd, SHUT_WR);
  other->told = true;
}

static void end_ready(struct source *source, uint32_t events);

static void replace_source(struct end *end, int fd, void (*ready)(struct source *source, uint32_t events)) {
  close_source(&end->source);
  end->source = (struct source){.fd = fd, .ready = ready};
}

static void connect_server(struct end *server);

static void connect_again(struct source *source, uint32_t events) {
  (void)events;
  struct end *server = (struct end *)source;
  connect_server(server);
}

/* Schedules another connection attempt. Returns false if no attempts are left. */
static bool wait_for_server(struct end *server) {
  struct link *link = (struct link *)server->other;
  struct itimerspec pause = {.it_value = {.tv_nsec = PAUSE_NANOSECONDS}};
  int timer = link->tries++ < TRIES_MAX ? timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC) : -1;
  if (timer < 0) return false;
  timerfd_settime(timer, 0, &pause, NULL);
  replace_source(server, timer, connect_again);
  wait_for(&server->source, EPOLLIN);
  return true;
}

static void connect_server(struct end *server) {
  int fd = connect_to(&((struct link *)server->other)->port);
  if (fd < 0 && errno == ECONNREFUSED && wait_for_server(server)) return;
  if (fd < 0) return close_link(server, true);
  replace_source(server, fd, end_ready);
  settle(server);
}

static void end_ready(struct source *source, uint32_t events) {
  struct end *end = (struct end *)source;
  if (end->connecting) {
    int error = 0;
    socklen_t length = sizeof error;
    getsockopt(source->fd, SOL_SOCKET, SO_ERROR, &error, &length);
    if (error == ECONNREFUSED && wait_for_server(end)) return;
    if (error != 0) return close_link(end, true);
    end->connecting = false;
  } else {
    bool readable = (source->events & EPOLLIN) && (events & (EPOLLIN | EPOLLHUP | EPOLLERR));
    if (!write_rest(end) || (readable && !read_end(end))) return close_link(end, true);
  }
  settle(end);
  settle(end->other);
  if (end->told && end->other->told) close_link(end, false);
}

/*
 * A client that cannot be accepted for lack of descriptors would wake epoll forever, so a reserved descriptor is used
 * to accept and close it.
 */
static int accept_client(int listener) {
  static int reserve = -1;
  if (reserve < 0) reserve = open("/dev/null", O_RDONLY | O_CLOEXEC);
  int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
  if (fd >= 0 || (errno != EMFILE && errno != ENFILE)) return fd;
  close(reserve);
  fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
  if (fd >= 0) close(fd);
  reserve = open("/dev/null", O_RDONLY | O_CLOEXEC);
  return -1;
}

void accept_link(struct source *source, uint32_t events) {
  (void)events;
  int client = accept_client(source->fd);
  if (client < 0) return;
  struct link *link = calloc(1, sizeof *link);
  if (!link) {
    close(client);
    return;
  }
  link->port = *(struct port *)source;
  link->client = (struct end){.source = {.fd = client, .ready = end_ready}, .other = &link->server};
  link->server = (struct end){.source = {.fd = -1}, .other = &link->client, .connecting = true};
  connect_server(&link->server);
}
