/* Resolves "user[:group]" as Docker does, using the container's /etc/passwd and /etc/group. */
#ifndef TSSWARM_USER_H
#define TSSWARM_USER_H

#include <stddef.h>
#include <sys/types.h>

#include "../common/error.h"

#define USER_GROUPS_MAX 256

struct user {
    uid_t uid;
    gid_t gid;
    gid_t groups[USER_GROUPS_MAX];
    size_t groups_count;
    char home[256];
};

/* Resolves `name` in the current root, with "" meaning root. Groups already in `user` are kept. */
int user_find(struct user *user, const char *name, struct error *err);
/* Chowns the standard streams to the user, so that it can open /dev/stdout or /proc/self/fd/1. */
int user_own_streams(const struct user *user, struct error *err);
/* Switches to the user's UID, GID and groups. */
int user_become(const struct user *user, struct error *err);

#endif
