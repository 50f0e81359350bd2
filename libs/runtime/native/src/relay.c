#include "relay.h"

#include "cleanup.h"

#include <errno.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PASSED_BYTES = 16384, INDEX_SHIFT = 8, END_SHIFT = 24 };

static void close_relay(struct relay *relay) {
  close(relay->ends[0]);
  close(relay->ends[1]);
  relay->open = false;
}

static void watch(const struct relay *relay, int events, int command, uint64_t data) {
  for (int end = 0; end < 2; end++) {
    uint32_t wanted =
        (!relay->blocked[end] && !relay->ended[end] ? EPOLLIN : 0) | (relay->blocked[!end] ? EPOLLOUT : 0);
    struct epoll_event event = {.events = wanted, .data.u64 = data | (uint64_t)end << END_SHIFT};
    epoll_ctl(events, command, relay->ends[end], &event);
  }
}

void open_relay(struct relay relays[RELAYS_MAX], int events, int kind, int *first, int *second) {
  uint64_t index = 0;
  while (index < RELAYS_MAX && relays[index].open) index++;
  if (index == RELAYS_MAX) return;
  relays[index] = (struct relay){.ends = {keep_descriptor(first), keep_descriptor(second)}, .open = true};
  watch(&relays[index], events, EPOLL_CTL_ADD, (uint64_t)kind | index << INDEX_SHIFT);
}

/* Forwards data in one direction. Returns false if the relay should be closed. */
static bool pass(struct relay *relay, int from) {
  uint8_t data[PASSED_BYTES];
  int source = relay->ends[from], target = relay->ends[!from];
  ssize_t length = recv(source, data, sizeof data, MSG_PEEK);
  if (length < 0) return errno == EAGAIN || errno == EINTR;
  if (length == 0) {
    relay->ended[from] = true;
    return !relay->ended[!from] && shutdown(target, SHUT_WR) == 0;
  }
  ssize_t sent = send(target, data, (size_t)length, MSG_NOSIGNAL);
  relay->blocked[from] = sent < 0 && errno == EAGAIN;
  if (sent < 0) return relay->blocked[from] || errno == EINTR;
  return recv(source, data, (size_t)sent, 0) == sent;
}

void serve_relay(struct relay relays[RELAYS_MAX], int events, const struct epoll_event *event) {
  uint64_t data = event->data.u64;
  int end = (int)(data >> END_SHIFT & 1);
  struct relay *relay = &relays[(data >> INDEX_SHIFT) % RELAYS_MAX];
  if (!relay->open) return;
  bool lives = event->events & (EPOLLIN | EPOLLOUT);
  if (lives && event->events & EPOLLOUT) lives = pass(relay, !end);
  if (lives && event->events & EPOLLIN) lives = pass(relay, end);
  if (lives) watch(relay, events, EPOLL_CTL_MOD, data & ~((uint64_t)1 << END_SHIFT));
  else close_relay(relay);
}

void close_relays(struct relay relays[RELAYS_MAX]) {
  for (int i = 0; i < RELAYS_MAX; i++) {
    if (relays[i].open) close_relay(&relays[i]);
  }
}
