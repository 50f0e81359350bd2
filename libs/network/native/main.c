/*
 * Relays IPv6 clients of published ports whose containers have only IPv4, and clients that connect to ::1, which the
 * kernel never translates. The agent sends the list of ports over a socket. The ports stay open if the agent dies.
 *
 *   tcp :: 8080 127.0.0.1 8080     a port and its target
 *   .                              ends the list; ports that are not in it are closed. The reply is one line: `ok` if
 *                                  every port is open, or else the first error and the number of further failures
 *   end                            instead of a list: the program exits
 */
#include "ports.h"

#include <arpa/inet.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* The descriptor of the connection to the agent that started this program. */
enum { FIRST_AGENT = 3 };
enum { BACKLOG = 4096, LIST_BYTES_MAX = 16 << 20, READ_BYTES = 65536, TURN_MS = 10000, WORDS_BYTES = 256 };

struct agent {
  struct source source;
  char *list;
  size_t length;
};

struct ports {
  struct port **all;
  size_t count;
};

static int waiting;
/* Open ports in the order of `compare`. */
static struct ports open_ports;
static int agents;

void wait_for(struct source *source, uint32_t events) {
  if (source->events == events) return;
  int change = source->events == 0 ? EPOLL_CTL_ADD : events == 0 ? EPOLL_CTL_DEL : EPOLL_CTL_MOD;
  struct epoll_event event = {.events = events, .data.ptr = source};
  epoll_ctl(waiting, change, source->fd, &event);
  source->events = events;
}

void close_source(struct source *source) {
  close(source->fd);
}

int connect_to(const struct port *port) {
  socklen_t length = port->target.any.sa_family == AF_INET ? sizeof port->target.ipv4 : sizeof port->target.ipv6;
  int fd = socket(port->target.any.sa_family, port->type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0 || connect(fd, &port->target.any, length) == 0 || errno == EINPROGRESS) return fd;
  close(fd);
  return -1;
}

static int compare(const void *left, const void *right) {
  const struct port *a = *(struct port *const *)left;
  const struct port *b = *(struct port *const *)right;
  if (a->type != b->type) return a->type - b->type;
  if (a->address.sin6_port != b->address.sin6_port) return a->address.sin6_port - b->address.sin6_port;
  return memcmp(&a->address.sin6_addr, &b->address.sin6_addr, sizeof a->address.sin6_addr);
}

/* Returns NULL if the line is invalid or memory runs out. */
static struct port *read_port(const char *line) {
  char protocol[4], address[INET6_ADDRSTRLEN], target[INET6_ADDRSTRLEN];
  unsigned short number, target_number;
  if (sscanf(line, "%3s %45s %hu %45s %hu", protocol, address, &number, target, &target_number) != 5) return NULL;
  struct port *port = calloc(1, sizeof *port);
  if (!port) return NULL;
  port->source.fd = -1;
  port->type = strcmp(protocol, "udp") == 0 ? SOCK_DGRAM : SOCK_STREAM;
  port->address = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons(number)};
  bool known = inet_pton(AF_INET6, address, &port->address.sin6_addr) == 1;
  if (inet_pton(AF_INET, target, &port->target.ipv4.sin_addr) == 1) {
    port->target.ipv4.sin_family = AF_INET;
    port->target.ipv4.sin_port = htons(target_number);
  } else if (inet_pton(AF_INET6, target, &port->target.ipv6.sin6_addr) == 1) {
    port->target.ipv6.sin6_family = AF_INET6;
    port->target.ipv6.sin6_port = htons(target_number);
  } else {
    known = false;
  }
  if (known) return port;
  free(port);
  return NULL;
}

/* Opens a port's socket. Returns -1 and sets errno on failure. */
static int open_port(struct port *port) {
  int on = 1, mark = LISTENER_MARK;
  int fd = socket(AF_INET6, port->type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return -1;
  /*
   * The kernel forwards IPv4 itself, so listen only on IPv6 unless the address is IPv4-mapped. ::ffff:0.0.0.0 means all
   * IPv4 addresses.
   */
  int only = !IN6_IS_ADDR_V4MAPPED(&port->address.sin6_addr);
  setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only, sizeof only);
  setsockopt(fd, SOL_SOCKET, SO_MARK, &mark, sizeof mark);
  if (port->type == SOCK_STREAM) setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  else setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof on);
  if (bind(fd, (struct sockaddr *)&port->address, sizeof port->address) < 0 ||
      (port->type == SOCK_STREAM && listen(fd, BACKLOG) < 0)) {
    int code = errno;
    close(fd);
    errno = code;
    return -1;
  }
  port->source = (struct source){.fd = fd, .ready = port->type == SOCK_STREAM ? accept_link : take_datagram};
  wait_for(&port->source, EPOLLIN);
  return 0;
}

static void close_port(struct port *port) {
  end_flows_of(port);
  if (port->source.fd >= 0) close_source(&port->source);
  free(port);
}

/* Ports that failed to open are retried with every list. Writes the reply to `words`. */
static void open_all(struct ports *wanted, char words[static WORDS_BYTES]) {
  size_t failures = 0;
  snprintf(words, WORDS_BYTES, "ok\n");
  for (size_t i = 0; i < wanted->count; i++) {
    struct port *port = wanted->all[i];
    if (port->source.fd >= 0 || open_port(port) == 0) continue;
    char address[INET6_ADDRSTRLEN] = "", reason[WORDS_BYTES / 2];
    if (failures++ > 0) continue;
    snprintf(reason, sizeof reason, "%s", strerror(errno));
    inet_ntop(AF_INET6, &port->address.sin6_addr, address, sizeof address);
    snprintf(words, WORDS_BYTES, "[%s]:%u: %s\n", address, ntohs(port->address.sin6_port), reason);
  }
  if (failures < 2) return;
  size_t length = strcspn(words, "\n");
  snprintf(words + length, WORDS_BYTES - length, ", and %zu more\n", failures - 1);
}

/*
 * Replaces the open ports with `wanted`. Ports in both lists keep their sockets and waiting clients. Both lists are
 * sorted.
 */
static void bring(struct ports *wanted, char words[static WORDS_BYTES]) {
  size_t next = 0;
  for (size_t i = 0; i < open_ports.count; i++) {
    struct port *port = open_ports.all[i];
    while (next < wanted->count && compare(&wanted->all[next], &port) < 0) next++;
    if (next < wanted->count && compare(&wanted->all[next], &port) == 0) {
      if (memcmp(&port->target, &wanted->all[next]->target, sizeof port->target) != 0) end_flows_of(port);
      port->target = wanted->all[next]->target;
      free(wanted->all[next]);
      wanted->all[next++] = port;
    } else {
      close_port(port);
    }
  }
  free(open_ports.all);
  open_ports = *wanted;
  open_all(&open_ports, words);
}

static void take_list(char *list, char words[static WORDS_BYTES]) {
  struct ports wanted = {0};
  size_t lines = 0;
  for (const char *at = list; *at; at++) lines += *at == '\n';
  wanted.all = calloc(lines + 1, sizeof *wanted.all);
  if (!wanted.all) {
    snprintf(words, WORDS_BYTES, "%s\n", strerror(ENOMEM));
    return;
  }
  char *left = NULL;
  for (char *line = strtok_r(list, "\n", &left); line; line = strtok_r(NULL, "\n", &left)) {
    struct port *port = read_port(line);
    if (port) wanted.all[wanted.count++] = port;
  }
  qsort(wanted.all, wanted.count, sizeof *wanted.all, compare);
  /* Remove duplicates, keeping the first. */
  size_t kept = 0;
  for (size_t i = 0; i < wanted.count; i++) {
    if (kept > 0 && compare(&wanted.all[kept - 1], &wanted.all[i]) == 0) free(wanted.all[i]);
    else wanted.all[kept++] = wanted.all[i];
  }
  wanted.count = kept;
  bring(&wanted, words);
}

static void end_agent(struct agent *agent) {
  close_source(&agent->source);
  free(agent->list);
  free(agent);
  agents--;
}

static bool ends_with(const struct agent *agent, const char *line) {
  size_t length = strlen(line);
  return agent->length >= length && memcmp(agent->list + agent->length - length, line, length) == 0 &&
         (agent->length == length || agent->list[agent->length - length - 1] == '\n');
}

static void agent_ready(struct source *source, uint32_t events) {
  (void)events;
  struct agent *agent = (struct agent *)source;
  char *list = agent->length > LIST_BYTES_MAX ? NULL : realloc(agent->list, agent->length + READ_BYTES + 1);
  if (!list) return end_agent(agent);
  agent->list = list;
  ssize_t length = recv(source->fd, list + agent->length, READ_BYTES, 0);
  if (length <= 0) return end_agent(agent);
  agent->length += (size_t)length;
  if (ends_with(agent, "end\n")) exit(0);
  if (!ends_with(agent, ".\n")) return;
  char words[WORDS_BYTES];
  list[agent->length - strlen(".\n")] = '\0';
  take_list(list, words);
  free(agent->list);
  agent->list = NULL;
  agent->length = 0;
  send(source->fd, words, strlen(words), MSG_NOSIGNAL | MSG_DONTWAIT);
}

static void greet(int fd) {
  struct agent *agent = calloc(1, sizeof *agent);
  if (!agent) {
    close(fd);
    return;
  }
  agent->source = (struct source){.fd = fd, .ready = agent_ready};
  agents++;
  wait_for(&agent->source, EPOLLIN);
}

static void accept_agent(struct source *source, uint32_t events) {
  (void)events;
  int fd = accept4(source->fd, NULL, NULL, SOCK_CLOEXEC);
  if (fd >= 0) greet(fd);
}

static int listen_on(const char *path) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  if (strlen(path) >= sizeof address.sun_path) {
    errno = ENAMETOOLONG;
    return -1;
  }
  strcpy(address.sun_path, path);
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  unlink(path);
  umask(0177);
  if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof address) < 0 || listen(fd, BACKLOG) < 0) return -1;
  return fd;
}

int main(int argc, char **argv) {
  if (argc == 4 && strcmp(argv[1], "hold") == 0)
    return hold_packets((uint16_t)strtoul(argv[2], NULL, 10), (uint32_t)strtoul(argv[3], NULL, 10));
  if (argc == 2 && strcmp(argv[1], "generation") == 0) return print_generations();
  if (argc == 2 && strcmp(argv[1], "send") == 0) return send_input();
  if (argc == 5 && strcmp(argv[1], "echo") == 0)
    return send_echoes(argv[2], strtoul(argv[3], NULL, 10), (uint32_t)strtoul(argv[4], NULL, 10));
  struct stat first;
  if (argc != 2 || fstat(FIRST_AGENT, &first) < 0 || !S_ISSOCK(first.st_mode)) {
    fprintf(stderr, "usage: enxame-ports SOCKET, with an agent's connection as descriptor %d\n", FIRST_AGENT);
    return 2;
  }
  struct rlimit files;
  if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
  }
  signal(SIGPIPE, SIG_IGN);
  waiting = epoll_create1(EPOLL_CLOEXEC);
  struct source listener = {.fd = listen_on(argv[1]), .ready = accept_agent};
  if (waiting < 0 || listener.fd < 0) {
    fprintf(stderr, "enxame-ports: %s: %s\n", argv[1], strerror(errno));
    return 1;
  }
  wait_for(&listener, EPOLLIN);
  greet(FIRST_AGENT);
  for (;;) {
    struct epoll_event event;
    int count = epoll_wait(waiting, &event, 1, TURN_MS);
    if (count == 1) {
      struct source *source = event.data.ptr;
      source->ready(source, event.events);
    }
    end_silent_flows();
    /* The agent died before it sent any port. */
    if (count == 0 && agents == 0 && open_ports.count == 0) return 0;
  }
}
