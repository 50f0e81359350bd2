/* `enxame-ports generation`: for each byte on stdin, prints nftables' generation, which grows with every change. */
#include "ports.h"

#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>
#include <stdio.h>
#include <unistd.h>

int print_generations(void) {
  int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER);
  if (fd < 0) return 1;
  const struct {
    struct nlmsghdr header;
    struct nfgenmsg family;
  } request = {.header = {.nlmsg_len = sizeof request,
                          .nlmsg_type = NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETGEN,
                          .nlmsg_flags = NLM_F_REQUEST}};
  /* The generation is the first attribute. The kernel drops the part of the answer that does not fit. */
  struct {
    struct nlmsghdr header;
    struct nfgenmsg family;
    struct nlattr attribute;
    uint32_t generation;
  } answer;
  for (char byte; read(STDIN_FILENO, &byte, 1) == 1;) {
    if (send(fd, &request, sizeof request, 0) < 0 || recv(fd, &answer, sizeof answer, 0) != sizeof answer) return 1;
    if (answer.header.nlmsg_type == NLMSG_ERROR || answer.attribute.nla_type != NFTA_GEN_ID) return 1;
    dprintf(STDOUT_FILENO, "%u\n", ntohl(answer.generation));
  }
  return 0;
}
