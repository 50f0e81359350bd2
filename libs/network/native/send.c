/* enxame-ports send: sends the whole IPv4 and IPv6 packets on stdin, each a line of hexadecimal digits. */
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ports.h"

void send_packet(int ipv4, int ipv6, const char *line, enum route route) {
  uint8_t packet[PACKET_BYTES_MAX] = {0};
  size_t length = 0;
  for (; length < sizeof packet && line[0] && line[1]; line += 2)
    packet[length++] = (uint8_t)strtoul((char[]){line[0], line[1], 0}, NULL, 16);
  if (packet[0] >> 4 == 4) {
    struct sockaddr_in to = {.sin_family = AF_INET};
    memcpy(&to.sin_addr, packet + (route == TO_SENDER ? 12 : 16), sizeof to.sin_addr);
    sendto(ipv4, packet, length, MSG_DONTWAIT, (struct sockaddr *)&to, sizeof to);
  } else {
    struct sockaddr_in6 to = {.sin6_family = AF_INET6};
    memcpy(&to.sin6_addr, packet + (route == TO_SENDER ? 8 : 24), sizeof to.sin6_addr);
    sendto(ipv6, packet, length, MSG_DONTWAIT, (struct sockaddr *)&to, sizeof to);
  }
}

int send_input(void) {
  int ipv4 = socket(AF_INET, SOCK_RAW, IPPROTO_RAW), ipv6 = socket(AF_INET6, SOCK_RAW, IPPROTO_RAW);
  if (ipv4 < 0) {
    perror("cannot open a raw socket");
    return 1;
  }
  for (char line[2 * PACKET_BYTES_MAX + 2]; fgets(line, sizeof line, stdin);)
    send_packet(ipv4, ipv6, line, TO_RECEIVER);
  return 0;
}
