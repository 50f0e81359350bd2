#include "netlink.h"

#include "cleanup.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <net/if.h>
#include <netinet/ether.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

enum { REQUEST_BYTES_MAX = 1024, ANSWER_BYTES_MAX = 8192, LOOPBACK_INDEX = 1 };
enum { IPV4_BYTES = 4, IPV6_BYTES = 16, BYTE_BITS = 8 };
/* Subnets with a longer prefix than this have no broadcast address (RFC 3021). */
enum { BROADCAST_PREFIX_MAX = 30 };
enum { FREE_TRIES = 200, FREE_TRY_NS = 20 * 1000 * 1000 };

struct request {
  union {
    struct nlmsghdr header;
    uint8_t bytes[REQUEST_BYTES_MAX];
  };
};

static void *begin(struct request *request, uint16_t type, uint16_t flags, size_t body_bytes) {
  memset(request, 0, sizeof *request);
  request->header.nlmsg_len = (uint32_t)NLMSG_LENGTH(body_bytes);
  request->header.nlmsg_type = type;
  request->header.nlmsg_flags = (uint16_t)(NLM_F_REQUEST | NLM_F_ACK | flags);
  return NLMSG_DATA(&request->header);
}

/*
 * Appends an attribute without a size check. Callers pass only bounded names, numbers and addresses, so every request
 * fits in 1 KiB.
 */
static struct rtattr *add(struct request *request, uint16_t type, const void *data, size_t length) {
  struct rtattr *attribute = (struct rtattr *)(request->bytes + NLMSG_ALIGN(request->header.nlmsg_len));
  attribute->rta_type = type;
  attribute->rta_len = (uint16_t)RTA_LENGTH(length);
  if (length) memcpy(RTA_DATA(attribute), data, length);
  request->header.nlmsg_len = (uint32_t)(NLMSG_ALIGN(request->header.nlmsg_len) + RTA_ALIGN(attribute->rta_len));
  return attribute;
}

static void add_u32(struct request *request, uint16_t type, uint32_t value) {
  add(request, type, &value, sizeof value);
}

static void add_text(struct request *request, uint16_t type, const char *text) {
  add(request, type, text, strlen(text) + 1);
}

static void end_nest(struct request *request, struct rtattr *nest) {
  nest->rta_len = (uint16_t)(request->bytes + request->header.nlmsg_len - (uint8_t *)nest);
}

/* Sends a request. Returns 0, or -1 with the kernel's error in errno. */
static int talk(struct request *request) {
  autoclose int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
  if (fd < 0) return -1;
  if (send(fd, request, request->header.nlmsg_len, 0) < 0) return -1;
  union {
    struct nlmsghdr header;
    uint8_t bytes[ANSWER_BYTES_MAX];
  } answer;
  ssize_t length = recv(fd, &answer, sizeof answer, 0);
  if (length < 0) return -1;
  if (!NLMSG_OK(&answer.header, (size_t)length) || answer.header.nlmsg_type != NLMSG_ERROR) {
    errno = EPROTO;
    return -1;
  }
  const struct nlmsgerr *verdict = NLMSG_DATA(&answer.header);
  errno = -verdict->error;
  return verdict->error ? -1 : 0;
}

/*
 * Retries while the address is in use. Interfaces on one parent device cannot share a MAC address, nor an IP address
 * with ipvlan. An exited container keeps its addresses until the kernel has destroyed its network namespace, some time
 * after its last process is gone.
 */
static int talk_until_free(struct request *request) {
  static const struct timespec pause = {.tv_nsec = FREE_TRY_NS};
  for (int tries = 1;; tries++) {
    if (talk(request) == 0) return 0;
    if (errno != EADDRINUSE || tries == FREE_TRIES) return -1;
    nanosleep(&pause, NULL);
  }
}

/* An IPv4 or IPv6 address. If the text has no prefix length, `prefix_length` is 32 or 128. */
struct address {
  uint8_t family, length, prefix_length;
  uint8_t bytes[IPV6_BYTES];
};

static int parse_address(const char *text, struct address *address, struct error *err) {
  char number[INET6_ADDRSTRLEN];
  const char *slash = strchr(text, '/');
  size_t length = slash ? (size_t)(slash - text) : strlen(text);
  if (length >= sizeof number) return fail(err, EINVAL, "interface: address \"%.60s\"", text);
  memcpy(number, text, length);
  number[length] = 0;
  bool is_ipv6 = strchr(number, ':') != NULL;
  address->family = is_ipv6 ? AF_INET6 : AF_INET;
  address->length = is_ipv6 ? IPV6_BYTES : IPV4_BYTES;
  unsigned long bits = (unsigned long)address->length * BYTE_BITS;
  char *end = NULL;
  unsigned long prefix = slash ? strtoul(slash + 1, &end, 10) : bits;
  if (prefix > bits || (slash && (end == slash + 1 || *end)) ||
      inet_pton(address->family, number, address->bytes) != 1) {
    return fail(err, EINVAL, "interface: address \"%.60s\"", text);
  }
  address->prefix_length = (uint8_t)prefix;
  return 0;
}

static int check_name(const char *name, struct error *err) {
  size_t length = strlen(name);
  if (length > 0 && length < IFNAMSIZ && !strchr(name, '/')) return 0;
  return fail(err, EINVAL, "invalid interface name \"%.40s\": must have 1 to 15 characters", name);
}

static unsigned link_index(const char *name, struct error *err) {
  unsigned index = if_nametoindex(name);
  if (index == 0) fail(err, errno, "find interface %s", name);
  return index;
}

void delete_link(const char *name) {
  struct request request;
  begin(&request, RTM_DELLINK, 0, sizeof(struct ifinfomsg));
  add_text(&request, IFLA_IFNAME, name);
  talk(&request);
}

/*
 * Sets the MAC address (`aa:bb:cc:dd:ee:ff`) before the device becomes visible, because udevd replaces only addresses
 * that the kernel chose.
 */
static int add_mac_address(struct request *request, const char *text) {
  struct ether_addr address;
  if (!*text) return 0;
  if (!ether_aton_r(text, &address)) {
    errno = EINVAL;
    return -1;
  }
  add(request, IFLA_ADDRESS, &address, sizeof address);
  return 0;
}

static int request_veth(const struct operation *operation, pid_t pid) {
  struct request request;
  struct ifinfomsg *host = begin(&request, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, sizeof *host);
  host->ifi_flags = host->ifi_change = IFF_UP;
  add_text(&request, IFLA_IFNAME, operation->interface.host_name);
  add_u32(&request, IFLA_MTU, (uint32_t)operation->interface.mtu);
  if (add_mac_address(&request, operation->interface.host_mac_address) < 0) return -1;
  struct rtattr *info = add(&request, IFLA_LINKINFO, NULL, 0);
  add(&request, IFLA_INFO_KIND, "veth", 4);
  struct rtattr *data = add(&request, IFLA_INFO_DATA, NULL, 0);
  /* Only the host end can be created up: the peer is created first, and a veth cannot be up without its other end. */
  struct ifinfomsg inside = {0};
  struct rtattr *peer = add(&request, VETH_INFO_PEER, &inside, sizeof inside);
  add_text(&request, IFLA_IFNAME, operation->interface.name);
  add_u32(&request, IFLA_MTU, (uint32_t)operation->interface.mtu);
  add_u32(&request, IFLA_NET_NS_PID, (uint32_t)pid);
  if (add_mac_address(&request, operation->interface.mac_address) < 0) return -1;
  end_nest(&request, peer);
  end_nest(&request, data);
  end_nest(&request, info);
  return talk(&request);
}

/* Moves a device that a network plugin has created into the container. */
static int move_link(const struct operation *operation, pid_t pid, struct error *err) {
  unsigned index = link_index(operation->interface.parent, err);
  if (index == 0) return -1;
  struct request request;
  struct ifinfomsg *body = begin(&request, RTM_NEWLINK, 0, sizeof *body);
  body->ifi_index = (int)index;
  add_text(&request, IFLA_IFNAME, operation->interface.name);
  add_u32(&request, IFLA_NET_NS_PID, (uint32_t)pid);
  if (add_mac_address(&request, operation->interface.mac_address) == 0 && talk(&request) == 0) return 0;
  return fail(err, errno, "move interface %s", operation->interface.parent);
}

/* Creates a macvlan or ipvlan device directly in the container's network namespace. */
static int make_child(const struct operation *operation, pid_t pid, struct error *err) {
  const char *driver = operation->interface.parent_driver;
  unsigned parent = link_index(operation->interface.parent, err);
  if (parent == 0) return -1;
  struct request request;
  begin(&request, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, sizeof(struct ifinfomsg));
  add_text(&request, IFLA_IFNAME, operation->interface.name);
  add_u32(&request, IFLA_LINK, parent);
  if (operation->interface.mtu) add_u32(&request, IFLA_MTU, (uint32_t)operation->interface.mtu);
  add_u32(&request, IFLA_NET_NS_PID, (uint32_t)pid);
  if (add_mac_address(&request, operation->interface.mac_address) < 0)
    return fail(err, errno, "interface: MAC address");
  struct rtattr *info = add(&request, IFLA_LINKINFO, NULL, 0);
  add(&request, IFLA_INFO_KIND, driver, strlen(driver));
  struct rtattr *data = add(&request, IFLA_INFO_DATA, NULL, 0);
  if (strcmp(driver, "macvlan") == 0) {
    add_u32(&request, IFLA_MACVLAN_MODE, (uint32_t)operation->interface.parent_mode);
  } else {
    uint16_t mode = (uint16_t)operation->interface.parent_mode;
    uint16_t flags = (uint16_t)operation->interface.parent_flags;
    add(&request, IFLA_IPVLAN_MODE, &mode, sizeof mode);
    add(&request, IFLA_IPVLAN_FLAGS, &flags, sizeof flags);
  }
  end_nest(&request, data);
  end_nest(&request, info);
  if (talk(&request) == 0) return 0;
  return fail(err, errno, "create a %s interface on %s", driver, operation->interface.parent);
}

static int make_veth(const struct operation *operation, pid_t pid, struct error *err) {
  if (check_name(operation->interface.host_name, err) < 0) return -1;
  if (request_veth(operation, pid) == 0) return 0;
  if (errno == EEXIST) {
    delete_link(operation->interface.host_name);
    if (request_veth(operation, pid) == 0) return 0;
  }
  return fail(err, errno, "create veth pair %s", operation->interface.host_name);
}

static int add_address(unsigned index, const struct address *address, uint32_t flags, const char *name,
                       struct error *err) {
  struct request request;
  struct ifaddrmsg *body = begin(&request, RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE, sizeof *body);
  body->ifa_family = address->family;
  body->ifa_prefixlen = address->prefix_length;
  body->ifa_index = index;
  /* The leader and the node guarantee that the address is unique, so duplicate address detection is skipped. */
  add_u32(&request, IFA_FLAGS, address->family == AF_INET6 ? flags | IFA_F_NODAD : flags);
  if (address->family == AF_INET && address->prefix_length <= BROADCAST_PREFIX_MAX) {
    uint32_t own;
    memcpy(&own, address->bytes, sizeof own);
    add_u32(&request, IFA_BROADCAST, own | htonl(UINT32_MAX >> address->prefix_length));
  }
  add(&request, IFA_LOCAL, address->bytes, address->length);
  add(&request, IFA_ADDRESS, address->bytes, address->length);
  return talk_until_free(&request) == 0 ? 0 : fail(err, errno, "set the address of interface %s", name);
}

struct route {
  struct address destination;
  /* NULL if the destination is on-link. */
  const struct address *gateway;
  unsigned index;
  uint32_t table;
};

static int add_route(const struct route *route, const char *name, struct error *err) {
  const struct address *destination = &route->destination;
  struct request request;
  struct rtmsg *body = begin(&request, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE, sizeof *body);
  body->rtm_family = destination->family;
  body->rtm_dst_len = destination->prefix_length;
  /* The table is set by RTA_TABLE below, because this field cannot hold numbers above 255. */
  body->rtm_table = RT_TABLE_UNSPEC;
  /* Mark the route as the kernel's, because systemd-networkd removes other routes that it did not create. */
  body->rtm_protocol = RTPROT_KERNEL;
  body->rtm_type = RTN_UNICAST;
  body->rtm_scope = route->gateway ? RT_SCOPE_UNIVERSE : RT_SCOPE_LINK;
  if (destination->prefix_length) add(&request, RTA_DST, destination->bytes, destination->length);
  add_u32(&request, RTA_OIF, route->index);
  add_u32(&request, RTA_TABLE, route->table);
  if (route->gateway) {
    add(&request, RTA_GATEWAY, route->gateway->bytes, route->gateway->length);
    body->rtm_flags = RTNH_F_ONLINK;
  }
  return talk(&request) == 0 ? 0 : fail(err, errno, "add a route via interface %s", name);
}

static int add_addresses(const struct strings *addresses, unsigned index, uint32_t flags, const char *name,
                         struct error *err) {
  for (uint32_t i = 0; i < addresses->count; i++) {
    struct address address;
    if (parse_address(addresses->items[i], &address, err) < 0) return -1;
    if (add_address(index, &address, flags, name, err) < 0) return -1;
  }
  return 0;
}

static int set_port_option(unsigned index, uint16_t option) {
  struct request request;
  struct ifinfomsg *body = begin(&request, RTM_NEWLINK, 0, sizeof *body);
  uint8_t on = 1;
  body->ifi_index = (int)index;
  struct rtattr *info = add(&request, IFLA_LINKINFO, NULL, 0);
  add(&request, IFLA_INFO_SLAVE_KIND, "bridge", sizeof "bridge");
  struct rtattr *data = add(&request, IFLA_INFO_SLAVE_DATA, NULL, 0);
  add(&request, option, &on, sizeof on);
  end_nest(&request, data);
  end_nest(&request, info);
  return talk(&request);
}

/*
 * Adds the host end to its bridge, as an isolated or a switched port. Traffic between isolated ports passes through the
 * node's firewall rules. A switched port needs hairpin mode: with br_netfilter, a container's connection to its own
 * published port leaves the bridge through the port that it came in on.
 */
static int join_bridge(unsigned index, const struct operation *operation, struct error *err) {
  const char *bridge = operation->interface.bridge;
  uint16_t option = operation->interface.is_switched ? IFLA_BRPORT_MODE : IFLA_BRPORT_ISOLATED;
  unsigned master = link_index(bridge, err);
  if (master == 0) return -1;
  struct request request;
  struct ifinfomsg *body = begin(&request, RTM_NEWLINK, 0, sizeof *body);
  body->ifi_index = (int)index;
  add_u32(&request, IFLA_MASTER, master);
  if (talk(&request) == 0 && set_port_option(index, option) == 0) return 0;
  return fail(err, errno, "add a port to bridge %s", bridge);
}

/* Adds the host end to its bridge. If it has no bridge, sets its addresses and the routes to the container. */
static int configure_host_end(const struct operation *operation, struct error *err) {
  const char *name = operation->interface.host_name;
  const struct strings *addresses = &operation->interface.addresses;
  struct route route = {.index = link_index(name, err)};
  if (route.index == 0) return -1;
  if (*operation->interface.bridge) return join_bridge(route.index, operation, err);
  if (add_addresses(&operation->interface.host_addresses, route.index, 0, name, err) < 0) return -1;
  for (uint32_t i = 0; i < addresses->count; i++) {
    if (parse_address(addresses->items[i], &route.destination, err) < 0) return -1;
    route.destination.prefix_length = (uint8_t)(route.destination.length * BYTE_BITS);
    bool is_ipv6 = route.destination.family == AF_INET6;
    route.table = is_ipv6 ? RT_TABLE_MAIN : (uint32_t)operation->interface.route_table;
    if (add_route(&route, name, err) < 0) return -1;
  }
  return 0;
}

int make_interface(const struct operation *operation, pid_t pid, struct error *err) {
  if (check_name(operation->interface.name, err) < 0) return -1;
  if (strcmp(operation->interface.parent_driver, "moved") == 0) return move_link(operation, pid, err);
  if (*operation->interface.parent) return make_child(operation, pid, err);
  return make_veth(operation, pid, err) < 0 ? -1 : configure_host_end(operation, err);
}

static int set_link_up(unsigned index, const char *name, struct error *err) {
  struct request request;
  struct ifinfomsg *body = begin(&request, RTM_NEWLINK, 0, sizeof *body);
  body->ifi_index = (int)index;
  body->ifi_flags = body->ifi_change = IFF_UP;
  return talk_until_free(&request) == 0 ? 0 : fail(err, errno, "set interface %s up", name);
}

int configure_container_end(const struct operation *operation, struct error *err) {
  const char *name = operation->interface.name;
  unsigned index = link_index(name, err);
  if (index == 0 || set_link_up(index, name, err) < 0) return -1;
  /*
   * On a routed veth pair, the address has the subnet's prefix length, but only the node is directly reachable. So the
   * kernel must not add a route for the subnet.
   */
  bool is_routed = !*operation->interface.parent && !operation->interface.is_switched;
  uint32_t flags = is_routed ? IFA_F_NOPREFIXROUTE : 0;
  if (add_addresses(&operation->interface.addresses, index, flags, name, err) < 0) return -1;
  const struct strings *routes = &operation->interface.routes;
  for (uint32_t i = 0; i + 1 < routes->count; i += 2) {
    struct address gateway;
    struct route route = {.index = index, .table = RT_TABLE_MAIN};
    if (parse_address(routes->items[i], &route.destination, err) < 0) return -1;
    if (*routes->items[i + 1]) {
      if (parse_address(routes->items[i + 1], &gateway, err) < 0) return -1;
      route.gateway = &gateway;
    }
    if (add_route(&route, name, err) < 0) return -1;
  }
  return 0;
}

int set_loopback_up(struct error *err) {
  return set_link_up(LOOPBACK_INDEX, "lo", err);
}
