/*
 * Preloaded into Chromium, so that it hears of no change to the machine's network. Chromium cancels the connections that
 * it is opening when any address appears or goes, and the clusters of other tests add and remove addresses all the time.
 */
#include <linux/netlink.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

int bind(int fd, const struct sockaddr *address, socklen_t length) {
  struct sockaddr_nl without_groups = {.nl_family = AF_NETLINK};
  if (address->sa_family == AF_NETLINK) return syscall(SYS_bind, fd, &without_groups, sizeof without_groups);
  return syscall(SYS_bind, fd, address, length);
}
