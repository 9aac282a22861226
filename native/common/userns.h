/*
 * A container's user namespace (PLAN_USERNS). It owns the network, IPC and UTS namespaces. The host's user namespace
 * owns the mount, PID and cgroup namespaces, so the container cannot change its mounts, whatever its capabilities.
 */
#ifndef TSSWARM_USERNS_H
#define TSSWARM_USERNS_H

#include <stdint.h>
#include <sys/types.h>

#include "error.h"
#include "plan.h"

#define USERNS_OWNED_COUNT 3

struct userns {
    int fd;    /* -1 if the container has no user namespace; the functions below then do nothing */
    uid_t uid; /* the host's IDs of the container's root */
    gid_t gid;
    uint32_t size;                 /* the number of IDs */
    int owned[USERNS_OWNED_COUNT]; /* the new namespaces that it owns, or -1 */
    int owned_flags;               /* their clone flags */
};

/* Creates or joins the plan's user namespace, and creates the namespaces that it owns. The caller enters none. */
int userns_open(struct userns *userns, const struct plan *plan, struct error *err);
void userns_close_owned(struct userns *userns);

/* Makes the process create files as the container's root. It keeps its privileges on the host. */
int userns_own_new_files(const struct userns *userns, struct error *err);
/* Joins the owned namespaces and calls userns_own_new_files. */
int userns_prepare(const struct userns *userns, struct error *err);
/* Becomes the container's root, and loses all privileges on the host. */
int userns_enter(const struct userns *userns, struct error *err);

/* Makes a detached mount show the IDs on disk as the container's IDs. `flags` is 0 or AT_RECURSIVE. */
int userns_map_mount(const struct userns *userns, int tree, unsigned int flags, struct error *err);

#endif
