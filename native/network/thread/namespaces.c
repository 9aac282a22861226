/* Enters, pins and configures network namespaces. */
#define _GNU_SOURCE
#include "step.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sched.h>
#include <stdbool.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/vfs.h>
#include <unistd.h>

int namespace_enter(const char *path, struct error *err) {
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return file_failed(err, path);
    int result = setns(fd, CLONE_NEWNET) < 0 ? call_failed(err, "cannot enter the network namespace") : 0;
    close(fd);
    return result;
}

static bool is_pinned(const char *path) {
    struct statfs status;
    return statfs(path, &status) == 0 && status.f_type == NSFS_MAGIC;
}

int namespace_pin(const char *path, struct error *err) {
    if (is_pinned(path))
        return 0;
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0)
        return file_failed(err, path);
    close(fd);
    if (unshare(CLONE_NEWNET) < 0)
        return call_failed(err, "cannot create a network namespace");
    if (mount("/proc/thread-self/ns/net", path, "none", MS_BIND, NULL) < 0)
        return call_failed(err, "cannot pin a network namespace");
    return 1;
}

int namespace_unpin(const char *path, struct error *err) {
    bool was_pinned = is_pinned(path);
    if (was_pinned && umount2(path, MNT_DETACH) < 0)
        return call_failed(err, "cannot unmount the network namespace");
    if (unlink(path) < 0 && errno != ENOENT)
        return file_failed(err, path);
    return was_pinned;
}

static bool has_value(const struct step *step) {
    char text[4096];
    int fd = open(step->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    ssize_t length = read(fd, text, sizeof text);
    close(fd);
    if (length > 0 && text[length - 1] == '\n')
        length--;
    return length == step->header.data_bytes && memcmp(text, step->data, length) == 0;
}

int sysctl_set(const struct step *step, struct error *err) {
    if (has_value(step))
        return 0;
    int fd = open(step->path, O_WRONLY | O_CLOEXEC);
    int result = 1;
    if (fd < 0 || write(fd, step->data, step->header.data_bytes) < 0)
        result = errno == ENOENT ? 0 : file_failed(err, step->path);
    if (fd >= 0)
        close(fd);
    return result;
}
