/*
 * enxame-ports echo ADDRESS BYTES MARK: sends unfragmented ICMP echo requests of exactly BYTES, with a firewall mark.
 * `enxame check` tests the overlay with it, because a machine may have no ping, or one that lacks these options.
 */
#include <arpa/inet.h>
#include <netinet/ip.h>
#include <netinet/ip_icmp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "ports.h"

/* Exit codes; src/kernel/peer-links.ts has the same. */
enum { ANSWERED = 0, NOT_SENT = 2, UNANSWERED = 10 };
/* One packet may be lost by chance. */
enum { REQUESTS = 3, WAIT_MS = 400 };

static union {
  struct icmphdr icmp;
  uint16_t words[IP_MAXPACKET / 2 + 1];
} request;

static int not_sent(const char *what) {
  perror(what);
  return NOT_SENT;
}

static int64_t now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Computes the ICMP checksum. The payload is all zeros, so only the header is summed. */
static uint16_t checksum(void) {
  uint32_t sum = 0;
  for (size_t i = 0; i < sizeof request.icmp / 2; i++) sum += request.words[i];
  while (sum >> 16) sum = (sum & 0xffff) + (sum >> 16);
  return (uint16_t)~sum;
}

/*
 * Waits for the reply to our request. The raw socket also receives the peer's own requests and the replies to other
 * tests, which are skipped.
 */
static bool is_answered(int peer, size_t length) {
  static unsigned char packet[IP_MAXPACKET];
  for (int64_t end = now_ms() + WAIT_MS, left = WAIT_MS; left > 0; left = end - now_ms()) {
    poll(&(struct pollfd){.fd = peer, .events = POLLIN}, 1, (int)left);
    for (ssize_t size; (size = recv(peer, packet, sizeof packet, MSG_DONTWAIT)) > 0;) {
      size_t header = (packet[0] & 0xfu) * 4;
      if ((size_t)size != header + length) continue;
      struct icmphdr reply;
      memcpy(&reply, packet + header, sizeof reply);
      if (reply.type == ICMP_ECHOREPLY && reply.un.echo.id == request.icmp.un.echo.id) return true;
    }
  }
  return false;
}

int send_echoes(const char *host, size_t bytes, uint32_t mark) {
  struct sockaddr_in address = {.sin_family = AF_INET};
  if (inet_pton(AF_INET, host, &address.sin_addr) != 1 || bytes < sizeof(struct iphdr) + sizeof request.icmp ||
      bytes > IP_MAXPACKET) {
    fprintf(stderr, "cannot send %zu bytes to %s\n", bytes, host);
    return NOT_SENT;
  }
  int peer = socket(AF_INET, SOCK_RAW, IPPROTO_ICMP), whole = IP_PMTUDISC_DO;
  if (peer < 0) return not_sent("cannot open an ICMP socket");
  if (setsockopt(peer, SOL_SOCKET, SO_MARK, &mark, sizeof mark) < 0) return not_sent("cannot mark packets");
  if (setsockopt(peer, IPPROTO_IP, IP_MTU_DISCOVER, &whole, sizeof whole) < 0)
    return not_sent("cannot forbid fragments");
  if (connect(peer, (struct sockaddr *)&address, sizeof address) < 0) return not_sent("cannot find a route");
  request.icmp.type = ICMP_ECHO;
  if (getrandom(&request.icmp.un.echo.id, sizeof request.icmp.un.echo.id, 0) < 0) return not_sent("getrandom");
  size_t length = bytes - sizeof(struct iphdr);
  for (uint16_t number = 1; number <= REQUESTS; number++) {
    request.icmp.un.echo.sequence = htons(number);
    request.icmp.checksum = 0;
    request.icmp.checksum = checksum();
    /*
     * Errors are ignored: a packet rejected by this machine's firewall or MTU counts as lost, like one dropped in
     * transit.
     */
    send(peer, &request, length, 0);
    if (is_answered(peer, length)) return ANSWERED;
  }
  return UNANSWERED;
}
