/*
 * The network thread. It serves requests from a socket pair in order, and exits when the other end closes. It shares no
 * memory with JavaScript.
 */
#define _GNU_SOURCE
#include "step.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/netlink.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

struct thread {
    int channel;
    int home;               /* the network namespace that the thread started in */
    int sockets[MAX_LINKS]; /* netlink sockets in that namespace by protocol, or -1 */
};

static int netlink(struct thread *thread, const struct step *step, struct bytes *out, struct error *err) {
    int protocol = step->header.args[0], own = -1;
    bool is_listener = step->header.kind == STEP_LISTEN;
    int *fd = is_listener || *step->namespace ? &own : &thread->sockets[protocol];
    if (*fd < 0 && (*fd = netlink_open(protocol, err)) < 0)
        return -1;
    int result = netlink_exchange(*fd, step, out, err);
    if (result == 0 && is_listener)
        return own;
    if (own >= 0)
        close(own);
    return result;
}

static int perform(struct thread *thread, const struct step *step, struct bytes *out, struct error *err) {
    if (*step->namespace && namespace_enter(step->namespace, err) < 0)
        return -1;
    switch ((enum step_kind)step->header.kind) {
    case STEP_NETLINK:
    case STEP_LISTEN:
        return netlink(thread, step, out, err);
    case STEP_SOCKET: {
        int fd = socket(step->header.args[0], step->header.args[1], step->header.args[2]);
        return fd < 0 ? call_failed(err, "cannot open a socket") : fd;
    }
    case STEP_PIN:
        return namespace_pin(step->path, err);
    case STEP_UNPIN:
        return namespace_unpin(step->path, err);
    case STEP_SYSCTL:
        return sysctl_set(step, err);
    }
    abort();
}

/* Performs the step and appends its result. Returns whether it succeeded. */
static bool add_result(struct thread *thread, const struct step *step, struct bytes *out) {
    bytes_reserve(out, sizeof(struct result_header));
    size_t start = out->length += sizeof(struct result_header);
    struct error err = {.outcome = OUTCOME_DONE};
    int value = perform(thread, step, out, &err);
    if (err.text != NULL) {
        out->length = start;
        memcpy(bytes_reserve(out, strlen(err.text)), err.text, strlen(err.text));
        out->length += strlen(err.text);
    }
    struct result_header result = {err.outcome, value < 0 ? err.status : value, out->length - start};
    memcpy(out->data + start - sizeof result, &result, sizeof result);
    return value >= 0;
}

/* Returns false if the thread cannot return to its namespace, and so must exit. */
static bool add_results(struct thread *thread, const struct bytes *request, struct bytes *out) {
    for (const char *at = request->data; at < request->data + request->length;) {
        struct step step;
        memcpy(&step.header, at, sizeof step.header);
        step.namespace = at + sizeof step.header;
        step.path = step.namespace + step.header.namespace_bytes;
        step.data = step.path + step.header.path_bytes;
        at = step.data + step.header.data_bytes;
        bool is_done = add_result(thread, &step, out);
        if ((*step.namespace || step.header.kind == STEP_PIN) && setns(thread->home, CLONE_NEWNET) < 0)
            return false;
        if (!is_done)
            break;
    }
    return true;
}

enum direction { RECEIVE, SEND };

static bool transfer(int fd, enum direction direction, char *data, size_t length) {
    for (size_t at = 0; at < length;) {
        ssize_t count =
            direction == SEND ? send(fd, data + at, length - at, MSG_NOSIGNAL) : recv(fd, data + at, length - at, 0);
        if (count > 0)
            at += count;
        else if (count == 0 || errno != EINTR)
            return false;
    }
    return true;
}

/* Returns false when the thread must exit. */
static bool serve_request(struct thread *thread, struct bytes *request, struct bytes *reply) {
    uint32_t length;
    if (!transfer(thread->channel, RECEIVE, (char *)&length, sizeof length) ||
        !transfer(thread->channel, RECEIVE, bytes_reserve(request, length + 1), length))
        return false;
    request->length = length;
    bytes_reserve(reply, sizeof length);
    reply->length = sizeof length;
    if (!add_results(thread, request, reply))
        return false;
    length = reply->length - sizeof length;
    memcpy(reply->data, &length, sizeof length);
    return transfer(thread->channel, SEND, reply->data, reply->length);
}

static void *serve(void *channel) {
    sigset_t signals;
    sigfillset(&signals);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    prctl(PR_SET_NAME, "tsswarm-network");
    struct thread thread = {.channel = (intptr_t)channel};
    thread.home = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    memset(thread.sockets, -1, sizeof thread.sockets);
    for (bool is_open = thread.home >= 0; is_open;) {
        struct bytes request = {0}, reply = {0};
        is_open = serve_request(&thread, &request, &reply);
        free(request.data);
        free(reply.data);
    }
    for (int protocol = 0; protocol < MAX_LINKS; protocol++)
        if (thread.sockets[protocol] >= 0)
            close(thread.sockets[protocol]);
    close(thread.home);
    close(thread.channel);
    return NULL;
}

/* Starts a thread in the caller's network namespace. Returns the caller's end of the socket pair, or minus errno. */
__attribute__((visibility("default"))) int tsswarm_network_start(void) {
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
        return -errno;
    pthread_t thread;
    int status = pthread_create(&thread, NULL, serve, (void *)(intptr_t)ends[1]);
    if (status != 0) {
        close(ends[0]);
        close(ends[1]);
        return -status;
    }
    pthread_detach(thread);
    return ends[0];
}
