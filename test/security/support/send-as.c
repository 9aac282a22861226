// Sends packets with a chosen source from inside a container, with only that container's privileges.
//   send-as frames DEVICE PROTOCOL:HEX...   prints for each frame whether it left, with and without the queue
//   send-as udp FROM TO TEXT                sends from a non-local address to port 9000
//   send-as xdp                             prints whether it gets an AF_XDP socket

#include <arpa/inet.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

static int send_frame(const char *device, const char *text, int bypass) {
  unsigned char frame[256];
  unsigned protocol = 0;
  size_t size = 0;
  sscanf(text, "%4x", &protocol);
  for (text += 5; size < sizeof frame && sscanf(text, "%2hhx", &frame[size]) == 1; text += 2) size++;
  struct sockaddr_ll to = {.sll_family = AF_PACKET, .sll_protocol = htons(protocol), .sll_ifindex = if_nametoindex(device)};
  int fd = socket(AF_PACKET, SOCK_RAW, 0);
  setsockopt(fd, SOL_PACKET, PACKET_QDISC_BYPASS, &bypass, sizeof bypass);
  return sendto(fd, frame, size, 0, (struct sockaddr *)&to, sizeof to) > 0;
}

static int send_udp(char **words) {
  int on = 1, family = strchr(words[0], ':') ? AF_INET6 : AF_INET, fd = socket(family, SOCK_DGRAM, 0);
  union {
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
  } ends[2] = {0};
  for (int at = 0; at < 2; at++) {
    ends[at].v4.sin_family = family;
    inet_pton(family, words[at], family == AF_INET ? (void *)&ends[at].v4.sin_addr : (void *)&ends[at].v6.sin6_addr);
  }
  ends[1].v4.sin_port = htons(9000);
  // IPv4 sends from a non-local address only with IP_TRANSPARENT, which CAP_NET_RAW allows.
  setsockopt(fd, IPPROTO_IP, family == AF_INET ? IP_TRANSPARENT : IP_FREEBIND, &on, sizeof on);
  if (bind(fd, (struct sockaddr *)&ends[0], sizeof ends[0]) < 0) return 1;
  sendto(fd, words[2], strlen(words[2]), 0, (struct sockaddr *)&ends[1], sizeof ends[1]);
  return 0;
}

int main(int count, char **words) {
  if (strcmp(words[1], "udp") == 0) return send_udp(words + 2);
  if (strcmp(words[1], "xdp") == 0) puts(socket(AF_XDP, SOCK_RAW, 0) < 0 ? "denied" : "opened");
  for (int at = 3; at < count; at++)
    puts(send_frame(words[2], words[at], 0) + send_frame(words[2], words[at], 1) > 0 ? "sent" : "dropped");
  return 0;
}
