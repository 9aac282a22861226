/* Isolates a new mount namespace from the host's, even when the daemon runs in a chroot. */
#ifndef TSSWARM_SEPARATE_H
#define TSSWARM_SEPARATE_H

#include "error.h"

/* Leaves any chroot by making the mount namespace's root this process's "/". */
int separate_leave_chroot(struct error *err);
/* Makes all mounts slaves, so that host mounts propagate in and nothing propagates out. Keeps the current "/". */
int separate_mounts(struct error *err);
/* Joins the namespace at `path`; `type` is its CLONE_NEW flag. */
int separate_join(const char *path, int type, struct error *err);

#endif
