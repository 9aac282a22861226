/* A mount namespace of our own, apart from the host's, also when the daemon runs in a chroot. */
#ifndef TSSWARM_SEPARATE_H
#define TSSWARM_SEPARATE_H

#include "error.h"

/* Makes the mount namespace's root our "/", which is another folder in a chroot. */
int separate_leave_chroot(struct error *err);
/* What the host mounts and unmounts from here on may reach us, nothing of ours reaches the host. Our "/" stays. */
int separate_mounts(struct error *err);
/* Joins the namespace at `path`; `type` is its CLONE_NEW flag. */
int separate_join(const char *path, int type, struct error *err);

#endif
