/*
 * Sends a batch of netlink messages and collects the replies. The kernel handles a request within send(2) and continues
 * a dump within recv(2), so there is never a reply to wait for.
 */
#define _GNU_SOURCE
#include "step.h"

#include <errno.h>
#include <linux/netlink.h>
#include <stdbool.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define DATAGRAM_BYTES_MAX 262144
#define SOCKET_BYTES_MIN 4194304
/* What an acknowledgement takes of the receive buffer. The kernel queues those of a batch before any can be read. */
#define ACK_BYTES 1024

struct progress {
    uint32_t ended;
    bool is_rejected, is_interrupted;
};

static int set_option(int fd, int level, int name, int value) {
    return setsockopt(fd, level, name, &value, sizeof value);
}

int netlink_open(int protocol, struct error *err) {
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol);
    if (fd < 0)
        return call_failed(err, "cannot open a netlink socket");
    if (set_option(fd, SOL_NETLINK, NETLINK_EXT_ACK, 1) == 0 && set_option(fd, SOL_NETLINK, NETLINK_CAP_ACK, 1) == 0)
        return fd;
    call_failed(err, "cannot configure netlink acknowledgements");
    close(fd);
    return -1;
}

/* The sizes are only limits, so unused room costs no memory. */
static int size_buffers(int fd, const struct step_header *header, struct error *err) {
    if (set_option(fd, SOL_SOCKET, SO_SNDBUFFORCE, SOCKET_BYTES_MIN + header->data_bytes) < 0 ||
        set_option(fd, SOL_SOCKET, SO_RCVBUFFORCE, SOCKET_BYTES_MIN + header->args[1] * ACK_BYTES) < 0)
        return call_failed(err, "cannot set the netlink buffer sizes");
    return 0;
}

/* Appends the complete messages of a datagram to `out`. */
static void take(struct nlmsghdr *message, ssize_t left, struct progress *progress, struct bytes *out) {
    for (; NLMSG_OK(message, left); message = NLMSG_NEXT(message, left)) {
        /* Requests are numbered from 1, so this is a queued packet. */
        if (message->nlmsg_seq == 0)
            continue;
        size_t length = NLMSG_ALIGN(message->nlmsg_len);
        memcpy(bytes_reserve(out, length), message, length);
        out->length += length;
        if (message->nlmsg_type != NLMSG_ERROR && (message->nlmsg_flags & NLM_F_DUMP_INTR))
            progress->is_interrupted = true;
        if (message->nlmsg_type != NLMSG_ERROR && message->nlmsg_type != NLMSG_DONE)
            continue;
        progress->ended++;
        if (message->nlmsg_len >= NLMSG_LENGTH(sizeof(int)) && *(int *)NLMSG_DATA(message) != 0)
            progress->is_rejected = true;
    }
}

static int attempt(int fd, const struct step *step, struct progress *progress, struct bytes *out, struct error *err) {
    struct nlmsghdr datagram[DATAGRAM_BYTES_MAX / sizeof(struct nlmsghdr)];
    /* Discards what an earlier exchange left, whose sequence numbers are the same. */
    while (recv(fd, datagram, sizeof datagram, MSG_DONTWAIT) >= 0 || errno == ENOBUFS)
        continue;
    if (send(fd, step->data, step->header.data_bytes, 0) < 0)
        return call_failed(err, "cannot send a netlink request");
    while (progress->ended < step->header.args[1]) {
        ssize_t length = recv(fd, datagram, sizeof datagram, MSG_DONTWAIT);
        /* If nftables rejects a batch as a whole, it may not reply to each message. */
        if (length < 0)
            return progress->is_rejected ? 0 : call_failed(err, "cannot receive a netlink reply");
        take(datagram, length, progress, out);
    }
    return 0;
}

int netlink_exchange(int fd, const struct step *step, struct bytes *out, struct error *err) {
    if (size_buffers(fd, &step->header, err) < 0)
        return -1;
    size_t start = out->length;
    for (uint32_t attempts = 0; attempts < step->header.args[2]; attempts++) {
        struct progress progress = {0};
        out->length = start;
        if (attempt(fd, step, &progress, out, err) < 0)
            return -1;
        if (progress.is_rejected)
            break;
        if (!progress.is_interrupted)
            return 0;
    }
    *err = (struct error){.outcome = OUTCOME_REJECTED};
    return -1;
}
