#include "datagrams.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

enum { HEADER_BYTES = 8, MESSAGE_BYTES_MAX = 4 << 20, BUFFER_BYTES = 8 << 20, WAIT_SECONDS = 10 };

static uint32_t number_at(const uint8_t *at) {
  return (uint32_t)at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16 | (uint32_t)at[3] << 24;
}

static bool read_whole(void *to, size_t count) {
  return count == 0 || fread(to, 1, count, stdin) == count;
}

static int open_sender(void) {
  int sender = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (sender < 0) return -1;
  /* Enlarge the send buffer. A datagram must fit into it, and it holds only 200 KB by default. */
  int bytes = BUFFER_BYTES;
  if (setsockopt(sender, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes) < 0)
    setsockopt(sender, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
  /* Set a send timeout, so that a stalled reader cannot block the messages to other sockets forever. */
  struct timeval wait = {.tv_sec = WAIT_SECONDS};
  setsockopt(sender, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait);
  return sender;
}

int relay_datagrams(void) {
  static uint8_t message[MESSAGE_BYTES_MAX];
  int sender = open_sender();
  if (sender < 0) return -1;
  for (uint8_t header[HEADER_BYTES]; read_whole(header, sizeof header);) {
    uint32_t path_length = number_at(header), length = number_at(header + 4);
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    if (path_length >= sizeof to.sun_path || length > sizeof message) {
      errno = EMSGSIZE;
      return -1;
    }
    if (!read_whole(to.sun_path, path_length) || !read_whole(message, length)) break;
    ssize_t sent;
    do sent = sendto(sender, message, length, MSG_NOSIGNAL, (struct sockaddr *)&to, sizeof to);
    while (sent < 0 && errno == EINTR);
    uint8_t answer = sent < 0 ? (uint8_t)errno : 0;
    if (write(STDOUT_FILENO, &answer, 1) != 1) break;
  }
  return 0;
}
