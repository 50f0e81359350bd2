/*
 * enxame-ports hold GROUP MARK: gives the agent the two kinds of socket that it needs to hold connections, and that Node.js lacks.
 *
 * Prints `ready`, and then each packet that nftables logs to GROUP as a line of hexadecimal digits. Each such line on standard
 * input is sent as an IP packet; IPv4 packets get the firewall mark MARK. Exits when standard input closes.
 */
#include "ports.h"

#include <errno.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_log.h>
#include <linux/netlink.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { RECEIVE_BUFFER_BYTES = 4 << 20 };

static union {
  struct nlmsghdr header;
  uint8_t bytes[65536];
} received;

/* Returns a socket that receives the group's packets, or -1 with errno set. */
static int listen_to_group(uint16_t group) {
  struct {
    struct nlmsghdr header;
    struct nfgenmsg family;
    struct nlattr command_attribute;
    uint8_t command[4];
    struct nlattr mode_attribute;
    struct nfulnl_msg_config_mode mode;
    uint8_t padding[2];
  } request = {
      .header = {.nlmsg_len = sizeof request,
                 .nlmsg_type = NFNL_SUBSYS_ULOG << 8 | NFULNL_MSG_CONFIG,
                 .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK},
      .family = {.res_id = htons(group)},
      .command_attribute = {NLA_HDRLEN + 1, NFULA_CFG_CMD},
      .command = {NFULNL_CFG_CMD_BIND},
      .mode_attribute = {NLA_HDRLEN + sizeof request.mode, NFULA_CFG_MODE},
      .mode = {.copy_range = htonl(PACKET_BYTES_MAX), .copy_mode = NFULNL_COPY_PACKET},
  };
  int fd = socket(AF_NETLINK, SOCK_RAW, NETLINK_NETFILTER);
  if (fd < 0 || send(fd, &request, sizeof request, 0) < 0) return -1;
  setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &(int){RECEIVE_BUFFER_BYTES}, sizeof(int));
  do {
    if (recv(fd, &received, sizeof received, 0) < 0) return -1;
  } while (received.header.nlmsg_type != NLMSG_ERROR);
  struct nlmsgerr answer;
  memcpy(&answer, received.bytes + NLMSG_HDRLEN, sizeof answer);
  errno = -answer.error;
  return errno == 0 ? fd : -1;
}

static void print_payload(const struct nlmsghdr *message) {
  const uint8_t *bytes = (const uint8_t *)message;
  for (size_t at = NLMSG_SPACE(sizeof(struct nfgenmsg)); at + NLA_HDRLEN <= message->nlmsg_len;) {
    struct nlattr attribute;
    memcpy(&attribute, bytes + at, sizeof attribute);
    if (attribute.nla_len < NLA_HDRLEN || at + attribute.nla_len > message->nlmsg_len) return;
    if (attribute.nla_type == NFULA_PAYLOAD) {
      for (size_t index = NLA_HDRLEN; index < attribute.nla_len; index++) printf("%02x", bytes[at + index]);
      putchar('\n');
    }
    at += NLA_ALIGN(attribute.nla_len);
  }
}

/* A full buffer loses packets and makes recv fail once. TCP sends those packets again. */
static void print_packets(int fd) {
  ssize_t left = recv(fd, &received, sizeof received, MSG_DONTWAIT);
  for (struct nlmsghdr *message = &received.header; NLMSG_OK(message, left); message = NLMSG_NEXT(message, left)) {
    if (message->nlmsg_type == (NFNL_SUBSYS_ULOG << 8 | NFULNL_MSG_PACKET)) print_payload(message);
  }
  fflush(stdout);
}

/*
 * Sends held packets again. A packet's destination is a virtual address, which has no route, so it is routed towards
 * its sender. The balancer translates the destination on the way out, and the kernel then routes it again. If it is not
 * translated, it reaches only the container that sent it.
 *
 * Returns false at the end of the input.
 */
static bool send_packets(int ipv4, int ipv6) {
  static char input[4 * PACKET_BYTES_MAX];
  static size_t filled;
  ssize_t count = read(STDIN_FILENO, input + filled, sizeof input - filled);
  if (count <= 0) return false;
  filled += (size_t)count;
  for (char *end; (end = memchr(input, '\n', filled));) {
    *end = 0;
    send_packet(ipv4, ipv6, input, TO_SENDER);
    filled -= (size_t)(end + 1 - input);
    memmove(input, end + 1, filled);
  }
  return true;
}

int hold_packets(uint16_t group, uint32_t mark) {
  int logged = listen_to_group(group);
  if (logged < 0) {
    fprintf(stderr, "cannot listen to netfilter log group %u: %s\n", group, strerror(errno));
    return 1;
  }
  /* The kernel may have no IPv6. */
  int ipv6 = socket(AF_INET6, SOCK_RAW, IPPROTO_RAW);
  int ipv4 = socket(AF_INET, SOCK_RAW, IPPROTO_RAW);
  if (ipv4 < 0 || setsockopt(ipv4, SOL_SOCKET, SO_MARK, &mark, sizeof mark) < 0) {
    perror("cannot open a raw socket");
    return 1;
  }
  puts("ready");
  fflush(stdout);
  for (;;) {
    struct pollfd sources[] = {{logged, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
    if (poll(sources, 2, -1) < 0 && errno != EINTR) return 1;
    if (sources[0].revents) print_packets(logged);
    if (sources[1].revents && !send_packets(ipv4, ipv6)) return 0;
  }
}
