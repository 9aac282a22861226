/*
 * Mounts into the container's root. Each mount is created detached, then attached to a target resolved inside the root.
 */
#ifndef TSSWARM_MOUNTS_H
#define TSSWARM_MOUNTS_H

#include "../common/error.h"
#include "../common/plan.h"
#include "../common/userns.h"

/* The scope of PLAN_BIND. */
enum bind_scope {
    BIND_ALONE = 0,         /* without the mounts below the source */
    BIND_RECURSIVE = 1,     /* with them, all with the attributes */
    BIND_TOP_READ_ONLY = 2, /* with them, and only the top mount is made read-only */
    BIND_FOLLOWING = 3,     /* as BIND_RECURSIVE, and with later ones (follow.h) */
};

/* PLAN_MOUNT. Mounts a new file system. */
int mount_filesystem(int root, const struct record *record, struct error *err);
/* PLAN_BIND. Opens the host file or directory with O_PATH. */
int mount_open_source(const struct record *record, struct error *err);
/* PLAN_BIND. Clones a host file or directory as a detached mount. */
int mount_bind_source(const struct record *record, struct error *err);
/* Attaches and closes the result of mount_bind_source. Fails if that call failed. */
int mount_bind(int root, const struct record *record, int source, const struct userns *userns, struct error *err);
/* PLAN_BORROW. After a failure the process may be in the other namespace and must exit. */
int mount_borrowed(int root, const struct record *record, struct error *err);
/* PLAN_MASK. Covers a directory with an empty read-only tmpfs, and a file with the host's /dev/null (`null`). */
int mount_mask(int root, int null, const char *path, struct error *err);
/* PLAN_READ_ONLY. Makes the path read-only, recursively. */
int mount_read_only(int root, const char *path, struct error *err);
/* Makes the root itself read-only. */
int mount_root_read_only(int root, struct error *err);
/* Bind-mounts the terminal `slave` on /dev/console. */
int mount_console(int root, int slave, struct error *err);

/* Applies PLAN_IMAGE. */
int mount_layers(int root, const struct record *record, const struct userns *userns, struct error *err);

/* Mounts PLAN_TREE, idmapped if `userns` is open. */
int mount_tree(const struct record *record, const struct userns *userns, struct error *err);

#endif
